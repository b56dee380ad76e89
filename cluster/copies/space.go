package copies

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/pressure"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/raftlog"
)

// space says how much room a machine's disk has, as in reports.
type space byte

const (
	enough space = iota
	low          // less than min_free_disk
	full         // less than half of that
)

func spaceOn(w *pressure.Watch) space {
	switch {
	case w.FullDisk():
		return full
	case w.LowDisk():
		return low
	}
	return enough
}

// disks are those of all machines, as this one knows them at a moment.
type disks map[membership.Node]disk

type disk struct {
	name  string // nodename of the machine
	space space
	// reached says that there is a link, or was one a moment ago: the machine may be back soon.
	reached bool
}

func (m *Machine) disks() disks {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := disks{}
	for _, x := range m.view.Load().Members {
		if o := m.others[x.ID]; o != nil {
			d[x.ID] = disk{x.Name, o.space, o.link != nil || time.Since(o.ended) < leaderPatience}
		}
	}
	d[m.c.Self.ID] = disk{m.c.Self.Name, spaceOn(m.c.Disk), true}
	return d
}

// majority reports whether most voters of a group are on machines that can be reached and have space. crowded are the
// names of machines that have too little.
func (d disks) majority(status raftlog.Status) (is bool, crowded []string) {
	voters, room := 0, 0
	for _, c := range status.Copies {
		if !c.Voter {
			continue
		}
		voters++
		switch x := d[c.Node]; {
		case x.space != enough:
			crowded = append(crowded, x.name)
		case x.reached:
			room++
		}
	}
	slices.Sort(crowded)
	return 2*room > voters, crowded
}

// refusal returns the error with which the store of a node refuses what needs more space, nil if there is enough for a
// majority of its copies. Deletions, which make room, must still find one.
func (d disks) refusal(status raftlog.Status) error {
	is, crowded := d.majority(status)
	if is || len(crowded) == 0 {
		return nil
	}
	return fmt.Errorf("%w on the machines with copies of this store: %s", store.ErrFull, strings.Join(crowded, ", "))
}
