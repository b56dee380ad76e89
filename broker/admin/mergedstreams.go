package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// mergeStreams returns one stream with the output of all nodes.
func (r *Registry) mergeStreams(ctx context.Context, c *Call) (Result, error) {
	own, err := r.ExecuteLocal(ctx, c)
	s, ok := own.(Stream)
	if err != nil || !ok {
		return own, err
	}
	return Stream{File: s.File, Note: s.Note, Run: func(ctx context.Context, w io.Writer) error {
		x := &mergedStreams{registry: r, words: c.line(false), own: s, w: w, streams: map[string]*nodeStream{},
			ends: make(chan streamEnd)}
		return x.run(ctx)
	}}, nil
}

// retryNodes is the time after which new and unreachable nodes are tried.
const retryNodes = time.Second

// mergedStreams merges the streams of several nodes. Only run uses the map streams.
type mergedStreams struct {
	registry *Registry
	words    []string
	own      Stream
	streams  map[string]*nodeStream
	ends     chan streamEnd
	stop     context.CancelFunc

	mu     sync.Mutex // guards the fields below
	w      io.Writer
	headed bool   // the header of File was written
	early  []byte // notes from the time before the header
}

// nodeStream is the state of one node's stream.
type nodeStream struct{ running, unreachable, ended bool }

// streamEnd reports the end of a node's stream.
type streamEnd struct {
	node  string
	wrote bool // the stream had output
	err   error
}

// run merges the streams until all have ended. It reports an unreachable node once, and continues
// with it when it is reachable again.
func (m *mergedStreams) run(ctx context.Context) (err error) {
	ctx, m.stop = context.WithCancel(ctx)
	running := 0
	defer func() {
		for m.stop(); running > 0; running-- {
			<-m.ends
		}
	}()
	tick := time.NewTicker(retryNodes)
	defer tick.Stop()
	for due := true; ; {
		if due {
			running += m.begin(ctx)
		}
		due = false
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			due = true
		case s := <-m.ends:
			running--
			err = errors.Join(err, m.ended(s))
			if running == 0 {
				return err
			}
		}
	}
}

// begin starts the missing streams, except those that have ended. It returns their number.
func (m *mergedStreams) begin(ctx context.Context) (n int) {
	for _, node := range append([]string{m.registry.self}, m.registry.nodes.Others()...) {
		v := m.streams[node]
		if v == nil {
			v = &nodeStream{}
			m.streams[node] = v
		}
		if v.running || v.ended {
			continue
		}
		v.running = true
		n++
		go func() {
			out := &nodeWriter{streams: m, node: node}
			var err error
			if node == m.registry.self {
				err = m.own.Run(ctx, out)
			} else {
				err = m.registry.nodes.Follow(ctx, node, m.words, out)
			}
			m.ends <- streamEnd{node, out.begun, err}
		}()
	}
	return n
}

// ended reports the end of a node's stream to the operator. With File it also returns the error, so
// that the operator sees it at the end.
func (m *mergedStreams) ended(s streamEnd) error {
	v := m.streams[s.node]
	reported := v.unreachable && !s.wrote
	v.running, v.unreachable = false, errors.Is(s.err, ErrUnreachable)
	v.ended = !v.unreachable
	if s.err == nil || v.unreachable && reported {
		return nil
	}
	err := fmt.Errorf("%s: %w", s.node, s.err)
	m.note(err.Error())
	if m.own.File == "" {
		return nil
	}
	return err
}

// note writes a message for the operator between the output of the nodes.
func (m *mergedStreams) note(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.own.File == "":
		_, _ = io.WriteString(m.w, text+"\n") // an error means that the reader has left
	case m.own.Note == nil:
	case m.headed:
		_, _ = m.w.Write(m.own.Note(text))
	default:
		m.early = append(m.early, m.own.Note(text)...)
	}
}

// nodeWriter is the writer of one node's stream.
type nodeWriter struct {
	streams *mergedStreams
	node    string
	begun   bool
}

// Write implements io.Writer.
func (n *nodeWriter) Write(b []byte) (int, error) {
	x, out, first := n.streams, b, !n.begun
	n.begun = true
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.own.File == "":
		out = nil
		for line := range bytes.Lines(b) {
			out = append(append(append(out, n.node...), ' '), line...)
		}
	case first && x.headed:
		return len(b), nil
	case first:
		x.headed, out = true, append(bytes.Clone(b), x.early...)
	}
	if _, err := x.w.Write(out); err != nil {
		x.stop() // the reader has left
		return 0, err
	}
	return len(b), nil
}
