package link

import (
	"sync"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Target is the end of a link that a dialler asks for. A process may run several nodes, and has links of its machine
// beside theirs.
type Target struct {
	Node    membership.Node
	Machine bool // the machine of the node, not the node
}

// Port connects the meshes of a process that share its listeners: a connection that one of them accepts reaches the
// one that the dialler asks for. Safe for concurrent use.
type Port struct {
	mu     sync.Mutex
	meshes map[Target]*Mesh
}

// NewPort returns a port without meshes.
func NewPort() *Port { return &Port{meshes: map[Target]*Mesh{}} }

// find returns the mesh that a dialler asks for, and counts the connection as work of it. It returns nil if the mesh is
// not in this process.
func (p *Port) find(t Target) *Mesh {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.meshes[t]
	if m != nil {
		m.work.Add()
	}
	return m
}

func (p *Port) add(m *Mesh) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.meshes[m.target()] = m
}

// remove removes a mesh. Afterwards find does not count work of it any more.
func (p *Port) remove(m *Mesh) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.meshes[m.target()] == m {
		delete(p.meshes, m.target())
	}
}
