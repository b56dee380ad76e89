package sink

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/conf"
)

// examineTimeout is the time in which a target must accept a connection and answer.
const examineTimeout = 5 * time.Second

// Examine implements broker.Examiner. It connects to each target as its sink does, but writes no message.
func (p *plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	list := conf.Section[Config](cfg).list()
	found := make([][]diagnose.Finding, len(list))
	var all sync.WaitGroup
	for i, c := range list {
		all.Go(func() { found[i] = p.examine(ctx, c) })
	}
	all.Wait()
	return slices.Concat(found...)
}

func (p *plugin) examine(ctx context.Context, c *target.Config) (found []diagnose.Finding) {
	problem := func(state diagnose.State, err error) diagnose.Finding {
		f := diagnose.Finding{Check: "sinks", What: c.Name, State: state, Text: describe(c, err)}
		if e, ok := errors.AsType[*target.Error](err); ok {
			f.Text, f.Remedy = strings.TrimSuffix(f.Text, "; "+e.Remedy), e.Remedy
		}
		return f
	}
	d, err := driverFor(p.drivers, c)
	if err != nil {
		return []diagnose.Finding{problem(diagnose.Bad, err)}
	}
	t, _ := d.New(c) // driverFor has checked the settings
	defer t.Close()
	began := time.Now()
	if err := t.Connect(ctx); err != nil {
		return []diagnose.Finding{problem(diagnose.Bad, err)}
	}
	f := diagnose.Finding{Check: "sinks", What: c.Name, Text: c.URL.Server() + " responded in " + time.Since(began).Round(10*time.Microsecond).String()}
	if s := p.find(c.Name); s != nil {
		if now := s.status.Total(); now.State == "down" {
			f.State, f.Text, f.Remedy = diagnose.Bad, now.Error, "fix the cause; the sink keeps its messages and retries"
		} else if now.State == "failing" {
			f.State, f.Text, f.Remedy = diagnose.Bad, now.Error, "correct the mapping with the help of sink test, then run spool retry"
		}
	}
	found = append(found, f)
	if w, ok := t.(target.Warner); ok {
		for _, warning := range w.Warnings() {
			found = append(found, problem(diagnose.Warning, warning))
		}
	}
	return found
}
