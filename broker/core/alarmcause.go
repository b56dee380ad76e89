package core

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin/alarms"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// alarmCause returns the cause of an alarm. known is false if the code that has raised the alarm knows more.
func (b *Broker) alarmCause(a *alarm.Alarm) (c alarm.Cause, known bool) {
	switch a.Name {
	case alarm.QueueDrops, alarm.AuthFailures, alarm.StoreFailing:
		c = b.journalCause(a)
	case alarm.DiskLow, alarm.DiskShort:
		c = b.journalCause(a)
		c.Limit = "min_free_disk = " + wholeMB(b.Pressure.MinDisk())
	case alarm.RetainedHigh:
		c = b.journalCause(a)
		c.Limit = "max_retained_memory = " + wholeMB(b.Pressure.MaxRetained())
	case alarm.MemoryHigh, alarm.MemorySevere:
		c = b.journalCause(a)
		_, limit := b.Pressure.Memory()
		c.Limit, c.Clients = "memory_limit = "+wholeMB(limit), b.largestQueues()
	case alarm.ConnectionsHigh, alarm.ListenerDown:
		c = b.Listeners.listenerCause(a)
	default:
		if !a.Name.Entry().FailsHooks {
			return c, false
		}
		c = b.journalCause(a)
	}
	return c, true
}

// wholeMB returns a size as it is written in the configuration, rounded down.
func wholeMB(n int64) string { return value.ByteSize(n >> 20 << 20).String() }

// journalCause returns the impact of an alarm according to the journal.
func (b *Broker) journalCause(a *alarm.Alarm) alarm.Cause {
	t := b.Server.Journal.Impact(a.Since.Add(-time.Minute), func(r *trace.Refusal) bool { return isAbout(a, r) })
	c := alarm.Cause{Limit: t.Limit, Clients: t.Clients}
	if t.Events == 0 {
		return c
	}
	what := "refusals"
	if a.Name == alarm.QueueDrops {
		what = "messages dropped"
	}
	c.Cost = fmt.Sprintf("%s since %s: %d", what, t.Since.UTC().Format(time.RFC3339), t.Events)
	if a.Name.Entry().Command == "explain last" && len(t.Clients) > 0 {
		worst := t.Clients[0]
		c.Command = []string{"explain", "last", "client-id=" + worst.ID}
		if worst.Mountpoint != "" {
			c.Command = append(c.Command, "--mountpoint="+worst.Mountpoint)
		}
	}
	return c
}

// LimitRemedy returns what to do about messages that were dropped because of a limit: the remedy of the alarm
// queue_drops and, in the last line, a command that raises the limit. reached has the form "NAME = VALUE".
// cluster adds the flag for all nodes.
func (b *Broker) LimitRemedy(reached string, cluster bool) string {
	a, c := alarm.Alarm{Name: alarm.QueueDrops}, b.settings.Load().Session
	name, _, _ := strings.Cut(reached, " = ")
	queue, stored := c.MaxQueueBytes.Bytes()
	if reached == name+" = "+formatLimit(name, stored) {
		queue = stored
	}
	limit := map[string]int{"max_offline_messages": c.MaxOffline, "max_online_messages": c.MaxOnline,
		"max_queue_bytes": queue, "max_output_bytes": int(c.MaxOutputBytes)}[name]
	text := "What to do: " + a.Remedy() + ". "
	if now := name + " = " + formatLimit(name, limit); now != reached {
		return text + "The configuration has " + now + ", which applies when a client connects, unless a plugin sets another limit."
	}
	a.Command = []string{"set", name + "=" + formatLimit(name, max(2*limit, minProposedLimit)), "--persist"}
	if cluster {
		a.Command = append(a.Command, "--all")
	}
	return text + "A higher limit takes effect when the client reconnects:\n" +
		a.CommandLine(alarms.Program(b.Config().Admin.Socket))
}

// minProposedLimit is the lowest limit that LimitRemedy proposes.
const minProposedLimit = 1000

// isAbout reports whether an alarm is about a refusal or drop.
func isAbout(a *alarm.Alarm, r *trace.Refusal) bool {
	drop := r.What == "deliver"
	switch a.Name {
	case alarm.QueueDrops:
		return drop && (r.Answer == droppedFor(mqtt.DropQueueFull) || r.Answer == droppedFor(mqtt.DropUserFull) ||
			r.Answer == droppedFor(mqtt.DropTenantFull) ||
			r.Answer == droppedFor(mqtt.DropOutputFull))
	case alarm.AuthFailures:
		return r.What == "connect" &&
			(r.Answer == mqtt.NotAuthorized.String() || r.Answer == mqtt.BadUserNameOrPassword.String())
	case alarm.StoreFailing:
		return !drop && strings.Contains(r.Reason, a.Text)
	case alarm.DiskLow, alarm.DiskShort:
		return !drop && strings.Contains(r.Reason, "min_free_disk")
	case alarm.RetainedHigh:
		return !drop && strings.Contains(r.Reason, "max_retained_memory")
	case alarm.MemoryHigh, alarm.MemorySevere:
		return !drop && strings.HasPrefix(r.Reason, "memory_limit is nearly reached")
	}
	subject, _, _ := strings.Cut(a.Subject, " ")
	failed := r.Answer == trace.Unanswered || r.Answer == mqtt.ImplementationSpecificError.String()
	return a.Name.Entry().FailsHooks && !drop && failed && strings.Contains(r.File+" "+r.Reason, subject)
}

// maxLargest is the number of clients that largestQueues returns.
const maxLargest = 5

// largestQueues returns the clients with the largest queues in memory.
func (b *Broker) largestQueues() (list []alarm.Client) {
	type use struct {
		key      mqtt.SessionKey
		messages int
		bytes    int
	}
	var most []use
	b.Registry.Each(func(c *registry.Client) bool {
		i, ok := c.Info(false)
		if !ok || i.QueueBytes == 0 || len(most) == maxLargest && i.QueueBytes <= most[maxLargest-1].bytes {
			return true
		}
		at, _ := slices.BinarySearchFunc(most, i.QueueBytes, func(u use, n int) int { return cmp.Compare(n, u.bytes) })
		most = slices.Insert(most, at, use{i.Key, i.Queued, i.QueueBytes})
		most = most[:min(len(most), maxLargest)]
		return true
	})
	for _, u := range most {
		list = append(list, alarm.Client{ID: u.key.ClientID, Mountpoint: u.key.Mountpoint, Events: int64(u.messages)})
	}
	return list
}

// listenerCause returns the limit of the connections that an alarm is about, or how to start its listener.
func (ls *Listeners) listenerCause(a *alarm.Alarm) (c alarm.Cause) {
	if a.Name == alarm.ConnectionsHigh && a.Subject == "" {
		return alarm.Cause{Limit: "global_max_connections = " + strconv.Itoa(ls.limits.Total())}
	}
	if !lockUnless(ls.mu, ls.stopping) {
		return c
	}
	defer ls.mu.Unlock()
	i := slices.IndexFunc(ls.all, func(d *openListener) bool { return d.name == a.Subject })
	switch {
	case i < 0:
	case a.Name == alarm.ConnectionsHigh:
		c.Limit = fmt.Sprintf("listener.%s.max_connections = %d", a.Subject, ls.all[i].listener.MaxConnections())
	case ls.all[i].listener.State() == listener.Paused:
		host, port := split(ls.all[i].listener.Addr())
		c.Command = []string{"listener", "restart", "address=" + host, "port=" + strconv.Itoa(port)}
	}
	return c
}
