package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

// writes passes on what is written, a value for each Write.
type writes chan string

func (w writes) Write(b []byte) (int, error) {
	w <- string(b)
	return len(b), nil
}

var errPaper = errors.New("no paper")

type noPaper struct{}

func (noPaper) Write([]byte) (int, error) { return 0, errPaper }

// TestFollow: what a command writes on another node comes Write by Write, however long
// they are; it ends there when its reader leaves, and here when the node goes away.
func TestFollow(t *testing.T) {
	x := clustertest.Start(t, 3)
	say, ended := make(chan string), make(chan error, 1)
	serve := func(_ context.Context, words []string) (admin.Result, error) {
		if words[0] != "trace" {
			return nil, errors.New("no such command")
		}
		return admin.Stream{Run: func(ctx context.Context, w io.Writer) error {
			for {
				select {
				case <-ctx.Done():
					ended <- ctx.Err()
					return nil
				case text := <-say:
					if text == "" {
						return errors.New("that was all")
					}
					if _, err := io.WriteString(w, text); err != nil {
						ended <- err
						return err
					}
				}
			}
		}}, nil
	}
	x.Node(2).Cluster.Serve(serve)
	nodes, there := x.Node(1).Cluster.Nodes(), x.Node(2).Name
	follow := func(ctx context.Context) (writes, chan error) {
		w, done := make(writes, 10), make(chan error, 1)
		go func() { done <- nodes.Follow(ctx, there, []string{"trace", "client"}, w) }()
		return w, done
	}

	w, done := follow(t.Context())
	large := strings.Repeat("0123456789", 200_000) // more than may be on its way at a time
	for _, text := range []string{"one\n", large, "two"} {
		say <- text
		if got := <-w; got != text {
			t.Errorf("got %d bytes, want %d", len(got), len(text))
		}
	}
	say <- ""
	if err := <-done; err == nil || err.Error() != "that was all" || errors.Is(err, admin.ErrUnreachable) {
		t.Errorf("at the end: %v", err)
	}

	ctx, leave := context.WithCancel(t.Context())
	w, done = follow(ctx)
	say <- "x"
	<-w
	leave()
	if err := <-done; err != nil {
		t.Error(err)
	}
	<-ended

	go func() { done <- nodes.Follow(t.Context(), there, []string{"trace"}, noPaper{}) }()
	say <- "x"
	if err := <-done; !errors.Is(err, errPaper) {
		t.Error(err)
	}
	<-ended

	if err := nodes.Follow(t.Context(), there, []string{"none"}, io.Discard); err == nil || err.Error() != "no such command" {
		t.Error(err)
	}
	if err := nodes.Follow(t.Context(), x.Node(3).Name, []string{"trace"}, io.Discard); err == nil || !strings.Contains(err.Error(), "needs a subcommand") {
		t.Error(err)
	}

	w, done = follow(t.Context())
	say <- "last"
	if got := <-w; got != "last" {
		t.Errorf("got %q", got)
	}
	x.Node(2).Stop()
	if err := <-done; !errors.Is(err, admin.ErrUnreachable) || len(w) != 0 {
		t.Errorf("a node that went away: %v", err)
	}
	<-ended
	if err := nodes.Follow(t.Context(), there, []string{"trace"}, &bytes.Buffer{}); !errors.Is(err, admin.ErrUnreachable) {
		t.Error(err)
	}
}
