package explorer

import (
	"slices"
	"strings"
	"time"
)

// Limits of a tree. Traffic that has no node of its own still counts for the nodes above it.
const (
	// maxNodes is the size up to which traffic adds nodes anywhere. Up to maxNodes+reserve, nodes are added only for the levels
	// that are being listed.
	maxNodes  = 10_000
	reserve   = 5000
	maxDepth  = 32   // levels
	maxTopic  = 1024 // bytes
	maxWanted = 64   // bytes in node.wanted, which are not charged
	// idleSeconds is the time without traffic after which a full tree forgets a node.
	idleSeconds = 60
)

const leaseSeconds = int32(lease / time.Second)

// tree has the traffic by topic level. Times are seconds since the start of the sampler.
type tree struct {
	root   node
	size   int
	pruned int32

	memory  *account
	bytes   int  // in memory
	starved bool // memory was refused since the tree was pruned
}

// node is a topic with the topics below it.
type node struct {
	children    map[string]*node
	hasChildren bool // there was traffic below the topic

	meter    meter
	messages int64
	seen     time.Time // of the last message
	last     *value    // the last sample of the topic itself, or nil

	complete int32 // from this second on, all traffic below the topic has been counted for a child
	pinned   int32 // the node is kept before this second

	// The last listing of the children lets traffic add allowance more of them from the reserve, if their names begin with wanted.
	wanted    string
	allowance int
}

// grow reserves memory for the tree, and leaves as much as that has for the samples.
func (t *tree) grow(bytes int) bool {
	if !t.memory.growLeaving(bytes, t.bytes) {
		t.starved = true
		return false
	}
	t.bytes += bytes
	return true
}

// lastBytes returns the memory of the node's last sample.
func (n *node) lastBytes() int {
	if n.last == nil {
		return 0
	}
	return len(n.last.Data)
}

// bytesBelow returns the memory of the nodes below n.
func (n *node) bytesBelow() (bytes int) {
	for name, child := range n.children {
		bytes += nodeBytes + len(name) + child.lastBytes() + child.bytesBelow()
	}
	return bytes
}

func (t *tree) addChild(parent *node, name string) *node {
	if parent.children == nil {
		parent.children = map[string]*node{}
	}
	n := &node{meter: meter{from: max(parent.meter.from, parent.complete)}}
	parent.children[strings.Clone(name)] = n
	t.size++
	return n
}

// admits reports whether traffic may add a child.
func (t *tree) admits(second int32, parent *node, name string) bool {
	if t.size < maxNodes {
		return true
	}
	if t.size >= maxNodes+reserve || parent.pinned <= second || parent.allowance == 0 || !strings.HasPrefix(name, parent.wanted) {
		return false
	}
	parent.allowance--
	return true
}

// add counts a sample for its topic and all levels above it.
func (t *tree) add(second int32, x *sample) {
	n, depth, length := &t.root, 0, -1
	for name := range strings.SplitSeq(x.topic, "/") {
		n.hasChildren = true
		depth, length = depth+1, length+1+len(name)
		if depth > maxDepth || length > maxTopic {
			n.complete = max(n.complete, second+1)
			return
		}
		child := n.children[name]
		if child == nil && (!t.admits(second, n, name) || !t.grow(nodeBytes+len(name))) {
			n.complete = max(n.complete, second+1)
			return
		} else if child == nil {
			child = t.addChild(n, name)
		}
		n = child
		n.meter.add(second, x.weight, x.value.Size)
		n.messages += int64(x.weight)
		n.seen = x.value.At
	}
	if !t.grow(len(x.value.Data) - n.lastBytes()) {
		x.value.Data = slices.Clone(x.value.Data[:n.lastBytes()])
	}
	n.last = new(x.value)
}

// pin returns the node of a topic, which it adds if necessary, and keeps it for a lease. It returns nil if the traffic of the
// topic cannot be measured.
func (t *tree) pin(second int32, topic string) *node {
	if len(topic) > maxTopic || strings.Count(topic, "/") >= maxDepth || !isSampled(topic) {
		return nil
	}
	n := &t.root
	for name := range strings.SplitSeq(topic, "/") {
		child := n.children[name]
		if child == nil && (t.size >= maxNodes+reserve || !t.grow(nodeBytes+len(name))) {
			return nil
		} else if child == nil {
			child = t.addChild(n, name)
		}
		n = child
		n.pinned = second + leaseSeconds
	}
	return n
}

// level returns the first branches with traffic that a request selects, one more than its limit. incomplete is set if there
// has recently been traffic of other branches.
func (t *tree) level(second int32, q *request) (topics []string, incomplete bool) {
	n, cut := &t.root, strings.LastIndexByte(q.Prefix, '/')+1
	n.pinned = second + leaseSeconds
	if cut > 0 {
		if n = t.pin(second, q.Prefix[:cut-1]); n == nil {
			return nil, true
		}
	}
	n.wanted, n.allowance = strings.Clone(q.Prefix[cut:min(len(q.Prefix), cut+maxWanted)]), q.Limit
	for name, child := range n.children {
		if child.messages == 0 || !strings.HasPrefix(name, q.Prefix[cut:]) {
			continue
		}
		if topic := q.Prefix[:cut] + name; q.After == nil || topic > *q.After {
			topics = append(topics, topic)
		}
	}
	slices.Sort(topics)
	return topics[:min(len(topics), q.Limit+1)], n.complete > 0 && second-n.complete < idleSeconds
}

// prune makes room in a full tree: it removes idle nodes, and if the reserve or the memory is nearly used up, all that are not pinned.
func (t *tree) prune(second int32) {
	if t.size < maxNodes && !t.starved || second-t.pruned < 2 {
		return
	}
	t.pruned = second
	t.size = t.root.prune(second, t.starved || t.size > maxNodes+reserve*3/4)
	t.grow(t.root.bytesBelow() - t.bytes)
	t.starved = false
}

// prune returns the number of nodes that are left below n.
func (n *node) prune(second int32, all bool) (left int) {
	kept := map[string]*node{} // a map does not shrink
	for name, child := range n.children {
		switch {
		case child.pinned <= second && (child.messages == 0 || second-child.meter.last > idleSeconds):
		case child.pinned <= second && all:
			n.complete = max(n.complete, second+1)
		default:
			kept[name] = child
			left++
			if len(child.children) > 0 {
				left += child.prune(second, all)
			}
		}
	}
	n.children = kept
	return left
}
