package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin/diagnose"
)

// examineTimeout is the time in which another broker must accept a connection, TLS included.
const examineTimeout = 3 * time.Second

// Examine connects to the remote broker of each bridge, TLS included, and reports errors. It sends
// no CONNECT, because that would end the connection of a running bridge.
func Examine(ctx context.Context, cfg *Config) []diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	var specs []Spec // one for each address
	for _, s := range cfg.Specs() {
		specs = append(specs, s)
		for _, s.Remote = range s.Fallbacks {
			specs = append(specs, s)
		}
	}
	out := make([]diagnose.Finding, len(specs))
	var all sync.WaitGroup
	for i, s := range specs {
		all.Go(func() {
			key := "bridge." + s.Kind + "." + s.Name
			f := diagnose.Finding{Check: "bridges", What: s.Name, State: diagnose.Good}
			began := time.Now()
			nc, err := s.dial(ctx, s.Remote, new(net.Dialer).DialContext)
			if errors.Is(err, context.DeadlineExceeded) {
				err = fmt.Errorf("no answer from %s: the port has no TLS, a firewall drops packets, or the remote broker hangs", s.Remote)
			}
			if err != nil {
				f.State, f.Text, f.Remedy = diagnose.Bad, err.Error(), "start the broker at "+s.Remote.String()+", or correct "+key+"; messages for it are queued"
			} else {
				f.Text = s.Remote.String() + " responded in " + time.Since(began).Round(10*time.Microsecond).String()
				_ = nc.Close()
			}
			out[i] = f
		})
	}
	all.Wait()
	return out
}

// AddErrors replaces successful findings by errors of running bridges, such as a refused password
// or subscription.
func AddErrors(list []diagnose.Finding, rows []Row) {
	for _, r := range rows {
		for i := range list {
			if f := &list[i]; f.Check == "bridges" && f.What == r.Name && f.State == diagnose.Good && r.Error != "" {
				f.State, f.Text, f.Remedy = diagnose.Bad, r.Error, "fix it on the remote broker or in the bridge configuration"
				if r.State == down {
					f.Remedy += "; messages for it are queued"
				}
			}
		}
	}
}
