package engine

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// TestSample: hooks are sampled without any script, within the rate limit and without secrets. They leave the chain afterwards.
func TestSample(t *testing.T) {
	r := start(t, nil)
	s, err := newSampler([]string{"auth_on_register", "auth_on_publish"}, "", topic.Filters{"wanted/#"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	from, to := io.Pipe()
	go func() { to.CloseWithError(r.sample(ctx, s, 100, to)) }()
	<-r.changed // the sampler now waits for its first line to be read, so no second passes for it
	if _, known := r.Plugin().ByTopic(alice, "wanted/x"); known || !r.Plugin().Has("auth_on_register") {
		t.Error("the hook chain does not call the sampled hooks")
	}
	if noUsers := r.Plugin().NoUsers; noUsers == nil || !noUsers("") {
		t.Error("with allow_anonymous, sampling makes the broker refuse clients that send a user name")
	}
	r.expect(alice, "other", "next")
	for range 3 * samplesPerSecond {
		r.expect(alice, "wanted/x", "next")
	}
	if v, _ := (*Hooks)(r.Engine).AuthOnRegister(ctx, &hook.Register{Client: alice, Password: []byte("hunter2")}); v.Decision != hook.Next {
		t.Error("sampling has decided:", v)
	}
	lines := bufio.NewScanner(from)
	var got string
	for !strings.Contains(got, "auth_on_register") && lines.Scan() {
		got += lines.Text() + "\n"
	}
	if strings.Count(got, `"topic":"wanted/x"`) != samplesPerSecond || strings.Contains(got, "other") || !strings.Contains(got, `"password":"not recorded"`) {
		t.Errorf("got\n%s", got)
	}
	if cancel(); lines.Scan() || lines.Err() != nil || r.Plugin().Has("auth_on_register") {
		t.Errorf("after the end: %q, %v", lines.Text(), lines.Err())
	}
	for _, name := range []string{"on_auth_m5", "on_nothing"} {
		if _, err := newSampler([]string{name}, "", nil); err == nil {
			t.Errorf("%s can be sampled", name)
		}
	}
}

func TestRedactEvent(t *testing.T) {
	for _, tt := range [][2]string{
		{`{"password":{"base64":"AP8="}}`, `{"password":"X"}`},
		{`{"password":"long secret","username":"u:long secret"}`, `{"password":"X","username":"u:X"}`},
		{`{"password":"pump","client_id":"pump-1"}`, `{"password":"X","client_id":"pump-1"}`},
		{`{"username":"eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhIn0.c2ln"}`, `{"username":"X"}`},
		{`{"username":"hub/dev?api-version=1&sig=a%2Bb&Access_Token=c"}`, `{"username":"hub/dev?api-version=1&sig=X&Access_Token=X"}`},
		{`{"properties":{"p_authentication_method":"M","p_authentication_data":"d"}}`, `{"properties":{"p_authentication_method":"M","p_authentication_data":"X"}}`},
		{`{"properties":{"p_user_property":[{"X-Api-Key":"k"},{"h":"Bearer abcdefghijklmnop"},{"unit":"C"}]}}`,
			`{"properties":{"p_user_property":[{"X-Api-Key":"X"},{"h":"X"},{"unit":"C"}]}}`},
		{`{"payload":"{\"t\": 1.50, \"credentials\": {\"a\": [1]}, \"in\": {\"pwd\":1234,\"token\":\"a\\\"b\"}}"}`,
			`{"payload":"{\"t\": 1.50, \"credentials\": \"X\", \"in\": {\"pwd\":\"X\",\"token\":\"X\"}}"}`},
		{`{"payload":"{\"secret\":\"cut off"}`, `{"payload":"{\"secret\":\"X\""}`},
		{`{"topic":"secret/door","payload":"{\"signal\":3,\"author\":\"basic idea\"}"}`, `{"topic":"secret/door","payload":"{\"signal\":3,\"author\":\"basic idea\"}"}`},
	} {
		var got, want map[string]any
		if json.Unmarshal([]byte(tt[0]), &got) != nil || json.Unmarshal([]byte(strings.NewReplacer("X-", "X-", "X", redacted).Replace(tt[1])), &want) != nil {
			t.Fatal("invalid JSON in", tt)
		}
		if redactEvent(got); !reflect.DeepEqual(got, want) {
			t.Errorf("got  %v\nwant %v", got, want)
		}
	}
}
