package member

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/conf/atomicfile"
)

// blankPath is where a node without data answers, at the port for peers.
const blankPath = "/lunemq/blank"

// blank is a node without data that negotiates the first start with the other nodes.
type blank struct {
	self  string
	peers []Peer
	file  string
	tls   *tls.Config // as client

	mu sync.Mutex
	// known holds the numbers of nodes without data, by name, this one's included.
	// It is on disk: a node that starts again before etcd did is the same one.
	known map[string]string
}

// names is the request and the response between nodes without data.
type names struct {
	From  string            `json:"from"`
	Peers []string          `json:"peers"` // cluster.etcd.peers, of which all need the same
	Known map[string]string `json:"known"`
}

func newBlank(self string, peers []Peer, dir string, c *tls.Config) (*blank, error) {
	b := &blank{self: self, peers: peers, file: filepath.Join(dir, "formation.json"), tls: c, known: map[string]string{}}
	text, err := os.ReadFile(b.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if json.Unmarshal(text, &b.known) != nil || b.known[self] == "" {
		b.known = map[string]string{self: rand.Text()}
	}
	return b, b.save()
}

// save writes known to disk. b.mu is held, or b is new.
func (b *blank) save() error { return Save(b.file, b.known) }

// forget removes the number before etcd starts. If the data is lost later, the node draws a new one.
func (b *blank) forget() error { return atomicfile.Remove(b.file) }

// merge adds the numbers that another node has sent. Only a node itself can replace its known number.
func (b *blank) merge(n *names) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := maps.Clone(b.known)
	for _, p := range b.peers {
		name := string(p.Name)
		if number := n.Known[name]; number != "" && name != b.self && (b.known[name] == "" || name == n.From) {
			b.known[name] = number
		}
	}
	if maps.Equal(before, b.known) {
		return nil
	}
	return b.save()
}

func (b *blank) message() *names {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := &names{From: b.self, Known: maps.Clone(b.known)}
	for _, p := range b.peers {
		n.Peers = append(n.Peers, p.String())
	}
	return n
}

// ServeHTTP answers another node without data.
func (b *blank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var n names
	if r.URL.Path != blankPath {
		http.NotFound(w, r)
		return
	}
	err := json.NewDecoder(io.LimitReader(r.Body, 64<<10)).Decode(&n)
	if err == nil {
		err = b.merge(&n)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(b.message())
}

// serve answers until the function it returns is called.
func (b *blank) serve(p *Peer, c *tls.Config, log *slog.Logger) (stop func(), err error) {
	l, err := listen(p.listen(p.Port), log) // an exchange ends within handshakeTimeout, so it needs no admit
	if err != nil {
		return nil, err
	}
	s := &http.Server{Handler: b, TLSConfig: c, ReadTimeout: 5 * time.Second, ErrorLog: silence()}
	go func() { _ = s.ServeTLS(l, "", "") }()
	return func() {
		_ = s.Close()
		_ = l.Close() // the server may not have begun to serve it
	}, nil
}

// ask queries each other node once. It returns the token of the new cluster if all nodes have the same
// numbers, otherwise the reason to wait. runs is set if etcd runs on another node.
func (b *blank) ask(ctx context.Context) (token, waits string, runs bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	// This transport uses HTTP/1.1, the only protocol of etcd's peer port.
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: b.tls.Clone(), DisableKeepAlives: true}}
	defer client.CloseIdleConnections() // a TLS handshake outlives its request
	answers := make([]*names, len(b.peers))
	errs := make([]error, len(b.peers))
	var wg sync.WaitGroup
	for i, p := range b.peers {
		if string(p.Name) != b.self {
			wg.Go(func() { answers[i], errs[i] = b.askOne(ctx, client, &p) })
		}
	}
	wg.Wait()
	mine := b.message()
	var missing []string
	for i, p := range b.peers {
		a := answers[i]
		runs = runs || a == nil && errs[i] == nil && string(p.Name) != b.self
		switch {
		case a != nil && !slices.Equal(a.Peers, mine.Peers):
			missing = append(missing, fmt.Sprintf("%s has a different cluster.etcd.peers: %s", p.Name, strings.Join(a.Peers, ",")))
		case a != nil && !maps.Equal(a.Known, mine.Known):
			missing = append(missing, fmt.Sprintf("%s does not know all nodes yet", p.Name))
		case mine.Known[string(p.Name)] == "" && errs[i] != nil:
			missing = append(missing, fmt.Sprintf("%s does not answer at %s: %v", p.Name, p.at(p.Port), errs[i]))
		case mine.Known[string(p.Name)] == "":
			missing = append(missing, fmt.Sprintf("%s has data of a cluster that has no quorum", p.Name))
		}
	}
	if len(missing) > 0 {
		return "", strings.Join(missing, "; "), runs
	}
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(mine.Known)) {
		fmt.Fprintf(h, "%q %q\n", name, mine.Known[name])
	}
	return hex.EncodeToString(h.Sum(nil)), "", runs
}

// askOne exchanges the known numbers with another node. It returns nil if etcd runs there.
func (b *blank) askOne(ctx context.Context, c *http.Client, p *Peer) (*names, error) {
	text, err := json.Marshal(b.message())
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, p.URL()+blankPath, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	answer, err := c.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusNotFound {
		return nil, nil
	}
	var n names
	err = json.NewDecoder(io.LimitReader(answer.Body, 64<<10)).Decode(&n)
	if err != nil || answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("responded with status %d: %v", answer.StatusCode, err)
	}
	return &n, b.merge(&n)
}
