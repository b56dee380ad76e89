package pebblestore

import (
	"encoding/binary"
	"math"
	"slices"
)

// remember updates the cache of stored entries after a group.
func (p *plan) remember() {
	if len(p.recent) > maxRecent {
		clear(p.recent)
	}
	for i := range p.entries {
		x := &p.entries[i]
		at := entryID{x.at.sid, x.at.number}
		if !x.gone && (x.mid != 0 || x.tracked) {
			x.session.plainAfter = math.MaxUint64
		}
		if !x.gone && x.at.number <= x.session.trimmed {
			x.session.trimmed = 0
		}
		switch {
		case x.at.number > x.session.plainAfter:
		case x.gone:
			delete(p.recent, at)
		case x.fresh || x.state:
			p.recent[at], x.session.cached = stored{x.mid, x.tracked}, true
		}
	}
}

// end writes the joint effect of the group's batches into its pebble.Batch.
func (p *plan) end() error {
	if err := p.summarize(); err != nil {
		return err
	}
	p.gone = p.gone[:0]
	for i := range p.entries {
		p.collect(&p.entries[i])
	}
	if err := p.deletions(); err != nil {
		return err
	}
	if err := p.writeEntries(); err != nil {
		return err
	}
	for name, k := range p.retained {
		p.key = appendName(p.key[:0], tagRetained, name)
		var err error
		if k.message == nil {
			err = p.b.Delete(p.key, nil)
		} else {
			p.scratch = appendRetained(p.scratch[:0], k.mid, k.message)
			err = p.b.Set(p.key, p.scratch, nil)
		}
		if err != nil {
			return err
		}
	}
	if err := p.refs.write(p); err != nil {
		return err
	}
	p.remember()
	return p.ids.write(p)
}

// collect adds the keys of an entry that must be deleted to p.gone.
func (p *plan) collect(x *entry) {
	if x.disk == kindEnd || !x.gone && !x.fresh {
		return
	}
	p.gone = append(p.gone, recordKey{x.at.sid, x.disk, x.at.number})
	if x.tracked || x.fresh {
		p.gone = append(p.gone, recordKey{x.at.sid, kindState, x.at.number})
	}
}

// minRun is the minimum number of consecutive entries that are deleted as a range. For readers of the same
// memtable a range costs more than a few single deletions.
const minRun = 64

// deletions deletes the collected keys, and long runs of consecutive numbers as ranges.
func (p *plan) deletions() error {
	slices.SortFunc(p.gone, recordKey.compare)
	for i := 0; i < len(p.gone); {
		first := p.gone[i]
		n := 1
		for i+n < len(p.gone) && p.gone[i+n] == (recordKey{first.sid, first.kind, first.number + uint64(n)}) {
			n++
		}
		if n >= minRun {
			end := recordKey{first.sid, first.kind, first.number + uint64(n)}
			if err := p.deleteRange(first.append(nil), end.append(nil)); err != nil {
				return err
			}
		} else {
			for _, at := range p.gone[i : i+n] {
				p.key = at.append(p.key[:0])
				if err := p.b.Delete(p.key, nil); err != nil {
					return err
				}
			}
		}
		i += n
	}
	return nil
}

// writeEntries writes the entries that remain, in the order of their keys. Pebble then finds the place of each next to
// that of the one before.
func (p *plan) writeEntries() error {
	p.kept = p.kept[:0]
	for i := range p.entries {
		if x := &p.entries[i]; !x.gone {
			p.kept = append(p.kept, x)
		}
	}
	defer clear(p.kept)
	slices.SortFunc(p.kept, func(a, b *entry) int { return a.at.compare(b.at) })
	for _, x := range p.kept {
		if err := p.write(x); err != nil {
			return err
		}
	}
	return nil
}

// write stores an entry that the group has appended or changed.
func (p *plan) write(x *entry) error {
	if x.state && !x.tracked {
		x.tracked = true
		if !x.fresh {
			if err := p.track(x); err != nil {
				return err
			}
		}
	}
	if x.fresh {
		p.key = x.at.append(p.key[:0])
		p.scratch = appendDelivery(p.scratch[:0], &x.item.Delivery, x.tracked)
		if x.mid != 0 {
			p.scratch = binary.AppendUvarint(p.scratch, x.mid)
		} else {
			p.scratch = appendMessage(p.scratch, x.item.Message)
		}
		if err := p.b.Set(p.key, p.scratch, nil); err != nil {
			return err
		}
	}
	if !x.state {
		return nil
	}
	p.key = recordKey{x.at.sid, kindState, x.at.number}.append(p.key[:0])
	p.scratch = appendState(p.scratch[:0], x.item.PacketID, x.item.Released)
	return p.b.Set(p.key, p.scratch, nil)
}

// track sets delTracked in a stored entry that is in flight although its QoS is not 2. Its
// completion then also deletes the record of kindState.
func (p *plan) track(x *entry) error {
	v, c, err := p.getEntry(x.at)
	if err != nil {
		return err
	}
	p.scratch = append(p.scratch[:0], v...)
	p.scratch[1] |= delTracked
	c.Close()
	return p.b.Set(p.key, p.scratch, nil)
}
