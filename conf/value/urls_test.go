package value

import "testing"

func TestHideURLSecrets(t *testing.T) {
	for text, want := range map[string]string{
		"http://a/b":                         "http://a/b",
		"set k=http://a/b?key=secret x=1":    "set k=http://a/b?" + Hidden + " x=1",
		`https://a?t=1 "http://b/c?x=y&z=w"`: "https://a?" + Hidden + ` "http://b/c?` + Hidden + `"`,
		"http://token@a/b":                   "http://" + Hidden + "@a/b",
		"HTTPS://ann:pw@a:1/b@c?d=e@f":       "HTTPS://" + Hidden + "@a:1/b@c?" + Hidden,
		"postgres://ann:pw@a,b/c":            "postgres://" + Hidden + "@a,b/c",
		"is that so? yes":                    "is that so? yes",
	} {
		if got := HideURLSecrets(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
