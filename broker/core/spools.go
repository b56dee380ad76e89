package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// spoolRows returns the metrics of the spools. It omits those that are empty and not configured.
func (s *Services) spoolRows() (rows []metric.SpoolRow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sums, now := map[string]*spool.Stats{}, time.Now()
	for _, n := range s.nodes {
		for _, q := range n.spools.All() {
			x, sum := q.Stats(), sums[q.Name()]
			if sum == nil {
				sum = &spool.Stats{Counters: s.former[q.Name()], Oldest: now}
				sums[q.Name()] = sum
			}
			sum.Entries, sum.Bytes, sum.MaxBytes = sum.Entries+x.Entries, sum.Bytes+x.Bytes, sum.MaxBytes+x.MaxBytes
			sum.Add(x.Counters)
			if !x.Oldest.IsZero() && x.Oldest.Before(sum.Oldest) {
				sum.Oldest = x.Oldest
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		if x := sums[name]; x.Entries > 0 || x.MaxBytes > 0 {
			if x.MaxBytes >= spool.Unlimited {
				x.MaxBytes = 0 // it would dominate the sum of all spools
			}
			rows = append(rows, metric.SpoolRow{Name: name, Entries: x.Entries, Bytes: x.Bytes, MaxBytes: x.MaxBytes,
				OldestSeconds: int64(now.Sub(x.Oldest) / time.Second), Appended: x.Appended, Refused: x.Refused,
				DroppedFull: x.DroppedFull, DroppedOldest: x.DroppedOldest, DroppedStore: x.DroppedStore,
				Consumed: x.Consumed, Rejected: x.Rejected, Failed: x.Failed})
		}
	}
	return rows
}

// spoolInterval is the least time between two checks of the spools.
const spoolInterval = time.Second

// watchSpools keeps the alarms about spools up to date until the broker stops.
func (b *Broker) watchSpools() {
	select {
	case <-b.serving: // all plugins have set their services
	case <-b.stopping:
		return
	}
	w := spoolWatch{alarms: b.Alarms}
	for {
		var again <-chan time.Time
		w.check(time.Now(), b.Services.Nodes())
		if len(w.losses) > 0 {
			again = time.After(spoolInterval)
		}
		select {
		case <-time.After(spoolInterval):
		case <-b.stopping:
			return
		}
		select {
		case <-b.Services.changed:
		case <-again:
		case <-b.stopping:
			return
		}
	}
}

// spoolWatch raises the alarms about spools. Owned by one goroutine.
type spoolWatch struct {
	alarms  *alarm.List
	raised  map[alarmKey]string
	dropped map[spool.Queue]int64     // at the last check
	losses  map[spool.Queue]time.Time // the last drop, if it is recent
}

func (w *spoolWatch) check(now time.Time, nodes []*Node) {
	raised, dropped, losses := map[alarmKey]string{}, map[spool.Queue]int64{}, map[spool.Queue]time.Time{}
	for _, n := range nodes {
		for _, q := range n.spools.All() {
			x, name := q.Stats(), q.Name()
			if of, dead := strings.CutSuffix(name, spool.DeadLetterSuffix); dead {
				if x.Entries > 0 {
					raised[alarmKey{alarm.SpoolDeadLetters, of}] = "messages of " + n.name + " were rejected and are kept in " + name
				}
				continue
			}
			lost := w.losses[q]
			dropped[q] = x.DroppedFull + x.DroppedOldest
			if dropped[q] > w.dropped[q] {
				lost = now
			}
			_, filling := w.raised[alarmKey{alarm.SpoolFilling, name}]
			if x.MaxBytes == 0 && x.Entries > 0 {
				raised[alarmKey{alarm.SpoolUnused, name}] = "it has messages of " + n.name + ", but is not configured on this machine"
			} else if x.MaxBytes > 0 && (x.Bytes >= x.MaxBytes/10*8 || filling && x.Bytes >= x.MaxBytes/10*7) {
				raised[alarmKey{alarm.SpoolFilling, name}] = fmt.Sprintf("on %s it is close to its limit of %d bytes", n.name, x.MaxBytes)
			}
			if now.Sub(lost) < clearDelay {
				losses[q] = lost
				raised[alarmKey{alarm.SpoolFull, name}] = "on " + n.name + " it is full and drops messages"
			}
			if s, ok := q.(*spool.Spool); ok && s.Full() {
				raised[alarmKey{alarm.SpoolFull, name}] = "on " + n.name + " it is full: publishers to its topics are refused, and QoS 0 messages are dropped"
			}
		}
	}
	for k, text := range raised {
		w.alarms.Raise(k.name, k.subject, text)
	}
	for k := range w.raised {
		if _, still := raised[k]; !still {
			w.alarms.Clear(k.name, k.subject)
		}
	}
	w.raised, w.dropped, w.losses = raised, dropped, losses
}
