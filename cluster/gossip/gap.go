package gossip

import (
	"encoding/binary"
	"strconv"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Records are sent before they are stored, so replicas may have some that their writer has lost in a crash or failover. Such a
// record must not vanish, because other writers have withdrawn the values that it replaced. The writer asks its peers for them,
// but cannot ask one that hears of the new incarnation from a third node first. So each incarnation begins the durable log with a
// gap record, and replicas take over what they have in that gap.
const (
	// kindGap has the value: the last number on the writer's disk, and the first one of the incarnation, 8 bytes each.
	kindGap Kind = 0x7f
	// maxGaps is the number of incarnations after which the key of a gap record is used again.
	maxGaps = 256
)

// writeGap writes the gap record of this incarnation.
func (t *Table) writeGap() {
	if t.c.Inherited == nil || t.c.Incarnation == 1 {
		return
	}
	value := binary.BigEndian.AppendUint64(nil, uint64(t.ownEnd))
	value = binary.BigEndian.AppendUint64(value, uint64(membership.FirstSeq(t.c.Incarnation)))
	t.add(Log{t.c.Self, true}, Record{Kind: kindGap, Op: Put, Key: strconv.Itoa(int(t.c.Incarnation % maxGaps)), Value: value})
}

// adoptGap removes the inherited values and deletions in a gap of another node's log, and writes those that still win to the own log.
// It skips those that their writer has recovered in the records that follow.
func (t *Table) adoptGap(l Log, s *logState, gap []byte, following []Record) {
	if len(gap) != 16 || t.c.Inherited == nil {
		return
	}
	after, before := Seq(binary.BigEndian.Uint64(gap)), Seq(binary.BigEndian.Uint64(gap[8:]))
	own := Log{t.c.Self, true}
	overruled := t.overruled()
	var lost []Record
	t.st.After(l, after, func(r Record) bool {
		if r.Seq < before && r.Op != Withdraw && t.inherits(&r) && r.Stamp.Clock > overruled {
			lost = append(lost, r)
		}
		return r.Seq < before
	})
	if len(lost) == 0 {
		return
	}
	recovered := map[recordKey]Stamp{}
	for _, r := range following {
		recovered[recordKey{r.Kind, r.Key}] = r.Stamp
	}
	for _, r := range lost {
		if recovered[recordKey{r.Kind, r.Key}] == r.Stamp {
			continue
		}
		t.change(l, r.Kind, r.Key, func() {
			t.drop(l, s, r)
			if best, _ := t.best(r.Kind, r.Key); best.Stamp.Compare(r.Stamp) < 0 {
				t.add(own, r)
			}
		})
	}
}

// overruled returns the clock up to which values may have been deleted during a long absence of this node.
func (t *Table) overruled() Clock {
	c := t.peek(Log{t.c.Self, true}).Overruled
	for _, p := range t.peers {
		c = max(c, p.overruled)
	}
	return c
}
