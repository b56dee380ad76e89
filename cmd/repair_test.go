package cmd_test

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// writeStore creates a store with 100 messages for the client "device", and one for another node. They are in
// flight, so a start reads them.
func writeStore(t *testing.T, dir string) {
	t.Helper()
	s, err := pebblestore.Open(dir, pebblestore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var b store.Batch
	queue := func(k mqtt.SessionKey, n uint64) {
		b.AddSession(&store.Session{Key: k, Expiry: store.Forever})
		for i := range n {
			m := &mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 1000)}
			_, _ = rand.Read(m.Payload)
			b.Add(store.Op{Kind: store.Append, Key: k, Entry: store.Entry{PacketID: uint16(i + 1),
				Queued: mqtt.Queued{Number: i + 1, Message: m, Delivery: mqtt.Delivery{QoS: m.QoS}}}})
		}
	}
	queue(mqtt.SessionKey{ClientID: "device"}, 100)
	b.Add(store.Op{Kind: store.PutInbound, Key: mqtt.SessionKey{ClientID: "device"}, PacketID: 9})
	s.Commit(&b, func(error) {})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// flipBit damages the middle of the largest table of a store.
func flipBit(t *testing.T, dir string) {
	t.Helper()
	tables, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	var largest string
	var data []byte
	for _, name := range tables {
		if b, err := os.ReadFile(name); err == nil && len(b) > len(data) {
			largest, data = name, b
		}
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(largest, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// repairs runs lunemq store repair on a data_dir, and checks its status and output.
func repairs(t *testing.T, data, flag string, want int, texts ...string) {
	t.Helper()
	args := append([]string{"store", "repair", "--conf", e2etest.Quickstart}, strings.Fields(flag)...)
	var out brokertest.Output
	got := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: append(args, "--set", "data_dir="+data), Stdout: &out, Stderr: &out})
	if got != want || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out.String(), text) }) {
		t.Errorf("%v: got %d, want %d and %q:\n%s", args, got, want, texts, &out)
	}
}

// asides returns the names of the directories below data that were set aside.
func asides(data string) (names []string) {
	for _, pattern := range []string{"*.before-*", "copies/*.before-*"} {
		list, _ := filepath.Glob(filepath.Join(data, pattern))
		for _, path := range list {
			name, _, _ := strings.Cut(strings.TrimPrefix(path, data+"/"), ".before-")
			names = append(names, name)
		}
	}
	return names
}

// checkNoInbound checks that the store has forgotten the QoS 2 packet identifier from writeStore.
func checkNoInbound(t *testing.T, data string) {
	t.Helper()
	if _, err := datadir.VerifyStore(t.Context(), filepath.Join(data, datadir.Store), func(d *pebblestore.Store) error {
		ids, err := d.Queue(mqtt.SessionKey{ClientID: "device"}, 0, func(store.Entry) bool { return false })
		if len(ids) > 0 {
			t.Errorf("the client may have released the packet identifiers %v", ids)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

// TestStoreRepair_IntactReplica: a replica that becomes the store of a new member may be behind its group.
func TestStoreRepair_IntactReplica(t *testing.T) {
	data := t.TempDir()
	other := filepath.Join(data, datadir.Replicas, "00000000000000ab")
	writeStore(t, filepath.Join(data, datadir.Store))
	writeStore(t, other)
	flipBit(t, other)
	if err := os.Mkdir(filepath.Join(data, datadir.Cluster), 0o700); err != nil {
		t.Fatal(err)
	}
	repairs(t, data, "--salvage", 0, "as a new member")
	checkNoInbound(t, data)
}

func TestStoreRepair(t *testing.T) {
	data := t.TempDir()
	repairs(t, data, "", 1, "there is no store")
	writeStore(t, filepath.Join(data, datadir.Store))
	repairs(t, data, "", 0, "No damage found")
	flipBit(t, filepath.Join(data, datadir.Store))
	var said brokertest.Output
	args := []string{"serve", "--conf", e2etest.Quickstart}
	for _, set := range append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"), "data_dir="+data, "admin.socket="+filepath.Join(data, "a"), "plugins.lua=off") {
		args = append(args, "--set", set)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // if it starts
	defer cancel()
	status := cmd.Run(ctx, e2etest.Program(), cmd.Invocation{Args: args, Stdout: &said, Stderr: &said})
	if _, last, _ := strings.Cut(said.String(), "not started: "); status != 1 || !strings.Contains(last, "run `lunemq store repair`") || strings.Contains(last, "carrier") {
		t.Errorf("a start with the damaged store: status %d\n%s", status, &said)
	}
	repairs(t, data, "--from-replicas", 1, "no replicas")
	repairs(t, data, "", 0, "1 unreadable blocks", `Lost: queued messages between message `, `of client "device"`,
		"Salvaged: 1 sessions", "The original is kept")
	if got := asides(data); !slices.Equal(got, []string{datadir.Store}) {
		t.Errorf("set aside: %v", got)
	}
	repairs(t, data, "", 0, "No damage found")
	checkNoInbound(t, data)
	r := e2etest.Serve(t, e2etest.Quickstart, append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"), "data_dir="+data)...)
	r.Says("session show --client_id", "device")
	r.Says("store repair", "lunemq store repair does this")
	repairs(t, data, "", 1, "stop the broker first")
}

// TestStoreRepair_Cluster: a replica is never salvaged unasked, and a node that has lost data does not
// continue as the same member.
func TestStoreRepair_Cluster(t *testing.T) {
	const other, member = datadir.Replicas + "/00000000000000ab", datadir.Cluster + "/membership.json"
	node := func(replicas bool) string {
		data := t.TempDir()
		if err := os.Mkdir(filepath.Join(data, datadir.Cluster), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(data, member), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		writeStore(t, filepath.Join(data, datadir.Store))
		flipBit(t, filepath.Join(data, datadir.Store))
		if replicas {
			writeStore(t, filepath.Join(data, other))
			flipBit(t, filepath.Join(data, other))
			writeStore(t, filepath.Join(data, datadir.Replicas, "00000000000000cd"))
		}
		return data
	}
	newMember := []string{"as a new member"}
	for _, c := range []struct {
		replicas bool
		flag     string
		status   int
		texts    []string
		aside    []string
	}{
		{true, "", 1, []string{other + " is damaged", "nothing was changed", "--from-replicas", "--salvage"}, nil},
		{true, "--from-replicas", 0, []string{"Start this node"}, []string{datadir.Store, other}},
		{true, "--salvage", 0, newMember, []string{datadir.Replicas, datadir.Store}},
		{false, "", 0, newMember, []string{datadir.Store}},
	} {
		data := node(c.replicas)
		repairs(t, data, c.flag, c.status, c.texts...)
		if got := asides(data); !slices.Equal(got, c.aside) {
			t.Errorf("replicas %t, %q: set aside %v, want %v", c.replicas, c.flag, got, c.aside)
		}
		if id, err := os.ReadFile(filepath.Join(data, member)); err != nil || (len(id) > 0) != slices.Equal(c.texts, newMember) {
			t.Errorf("replicas %t, %q: the member is %q, %v", c.replicas, c.flag, id, err)
		}
	}
}

// TestStoreRepair_AfterInterruption: what an interrupted salvage has built does not take the place of a
// replica that is set aside.
func TestStoreRepair_AfterInterruption(t *testing.T) {
	data := t.TempDir()
	dir := filepath.Join(data, datadir.Store)
	writeStore(t, dir)
	flipBit(t, dir)
	if err := os.Mkdir(filepath.Join(data, datadir.Replicas), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := pebblestore.Salvage(t.Context(), dir, pebblestore.Options{}); err != nil {
		t.Fatal(err)
	}
	repairs(t, data, "--from-replicas", 0, "Start this node")
	if x, err := datadir.VerifyStore(t.Context(), dir, nil); err != nil || x != (pebblestore.Content{}) {
		t.Errorf("the node would start with %+v, %v", x, err)
	}
}
