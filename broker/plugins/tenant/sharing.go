package tenant

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

const sharingRemedy = "unless that is intended, remove auth_plugins: the listener of a tenant then admits only the tenant's own users"

const anonymousRemedy = "set allow_anonymous = off, and allow_anonymous_override = on only for the listeners that need it"

// anonymousSetting returns the setting that admits anonymous clients to the mountpoint of a listener, or "".
func anonymousSetting(cfg *conf.Result, l broker.LoginPolicy) string {
	switch {
	case l.Mountpoint == "":
	case broker.Core(cfg).Access.AllowAnonymous:
		return "allow_anonymous"
	case l.Anonymous:
		return "allow_anonymous_override"
	}
	return ""
}

// openMountpoint describes anonymousSetting for a caller that does not know the tenants, or returns "".
func openMountpoint(cfg *conf.Result, l broker.LoginPolicy) string {
	setting := anonymousSetting(cfg, l)
	if setting == "" || broker.Core(cfg).Compatibility == "vernemq" { // there it is common, and tenants are not
		return ""
	}
	return setting + " admits anybody to the mountpoint " + l.Mountpoint + ", even if it is a tenant"
}

// sharing describes the login sources that a listener shares with other mountpoints, or returns "".
func sharing(l broker.LoginPolicy) string {
	shared := slices.DeleteFunc(slices.Clone(l.AuthPlugins), func(name string) bool { return name == "users" })
	if l.Mountpoint == "" || len(shared) == 0 {
		return ""
	}
	return fmt.Sprintf("auth_plugins shares %s with the mountpoint %s: all their users can log in there",
		strings.Join(shared, " and "), l.Mountpoint)
}

const caRemedy = "unless that is intended, give the listener of each tenant a cafile with a CA of its own"

// sharedCAs describes, by listener, the CAs for user names that a named mountpoint has in common with another one.
func sharedCAs(all []broker.LoginPolicy) map[string]string {
	type trust struct {
		ca *x509.Certificate
		by broker.LoginPolicy
	}
	byKey, bySubject, texts := map[string][]broker.LoginPolicy{}, map[string][]trust{}, map[string]string{}
	var intermediates []trust
	note := func(l, other broker.LoginPolicy) {
		if l.Mountpoint != "" && l.Mountpoint != other.Mountpoint {
			texts[l.Listener] = fmt.Sprintf("cafile shares a CA with listener.%s: its certificates can log in to the mountpoint %s", other.Listener, l.Mountpoint)
		}
	}
	for _, l := range all {
		if l.CAFile == "" {
			continue
		}
		cas, _ := tlsconfig.ReadCertificates(l.CAFile) // the listener reports the error
		for _, ca := range cas {
			key := string(ca.RawSubjectPublicKeyInfo)
			for _, other := range byKey[key] {
				note(l, other)
				note(other, l)
			}
			byKey[key] = append(byKey[key], l)
			bySubject[string(ca.RawSubject)] = append(bySubject[string(ca.RawSubject)], trust{ca, l})
			if !bytes.Equal(ca.RawIssuer, ca.RawSubject) {
				intermediates = append(intermediates, trust{ca, l})
			}
		}
	}
	for _, x := range intermediates { // a listener that trusts a CA also trusts those below it
		for _, above := range bySubject[string(x.ca.RawIssuer)] {
			if x.ca.CheckSignatureFrom(above.ca) == nil {
				note(above.by, x.by)
			}
		}
	}
	for _, l := range all {
		if l.InheritsCA && l.Mountpoint != "" {
			texts[l.Listener] = "the listener has the cafile for all listeners, so it refuses client certificates if " + l.Mountpoint + " is a tenant"
		}
	}
	return texts
}

// declared returns the listeners of a configuration.
func declared(cfg *conf.Result) (list []broker.LoginPolicy) {
	for _, d := range broker.Core(cfg).Listeners.Declared() {
		if c := d.Client; c != nil {
			l := broker.LoginPolicy{Listener: d.Spec.Name, Mountpoint: string(c.Mountpoint), AuthPlugins: c.SharedPlugins(), Anonymous: c.Anonymous}
			l.CAFile, l.InheritsCA = d.Spec.IdentityCA()
			list = append(list, l)
		}
	}
	return list
}

// Warnings implements broker.Warner. A configuration does not say which mountpoints are tenants.
func (*plugin) Warnings(cfg *conf.Result) (list []conf.Problem) {
	warn := func(setting, text, remedy string) {
		for _, p := range cfg.Explain(&value.SettingError{Setting: setting, Err: errors.New(text)}) {
			p.Severity, p.Remedy = conf.Warning, remedy
			list = append(list, p)
		}
	}
	listeners := declared(cfg)
	cas := sharedCAs(listeners)
	for _, l := range listeners {
		if text := cas[l.Listener]; text != "" && broker.Core(cfg).Compatibility != "vernemq" {
			warn("listener."+l.Listener+".cafile", text, caRemedy)
		}
		if text := sharing(l); text != "" {
			warn("listener."+l.Listener+".auth_plugins", text, sharingRemedy)
		}
		if text := openMountpoint(cfg, l); text != "" {
			warn("listener."+l.Listener+".mountpoint", text, anonymousRemedy)
		}
	}
	return list
}

// Examine implements broker.Examiner. It reports who else can log in on the listeners of tenants, and too little memory for them.
func (p *plugin) Examine(_ context.Context, cfg *conf.Result) (list []diagnose.Finding) {
	host, listeners := p.host.Load(), declared(cfg)
	if host != nil {
		listeners = host.LoginPolicies()
	}
	cas := sharedCAs(listeners)
	for _, l := range listeners {
		if host != nil && host.Tenants().Of(l.Mountpoint) == nil {
			continue
		}
		warn := func(text, remedy string) {
			list = append(list, diagnose.Finding{Check: "tenants", What: "listener." + l.Listener, State: diagnose.Warning, Text: text, Remedy: remedy})
		}
		if host != nil && !pinnedForGood(cfg, l.Mountpoint) {
			warn("only data_dir records that "+l.Mountpoint+" is a tenant: with an empty one or an older backup, the listener would admit all login sources",
				"add "+l.Mountpoint+" to "+pinKey+" in the configuration file, and do not change that setting with set")
		}
		if text := sharing(l); text != "" {
			warn(text, sharingRemedy)
		}
		if text := cas[l.Listener]; text != "" {
			warn(text, caRemedy)
		}
		if host == nil {
			if text := openMountpoint(cfg, l); text != "" {
				warn(text, anonymousRemedy)
			}
		} else if setting := anonymousSetting(cfg, l); setting != "" {
			warn(setting+" admits anybody to the tenant "+l.Mountpoint, anonymousRemedy)
		}
	}
	return slices.Concat(list, examinePinned(host, cfg), examineMemory(host), examineReceivers(host), examineDisk(host))
}

// examineReceivers reports the tenants whose max_receivers is above the default. host may be nil.
func examineReceivers(host *broker.Host) (list []diagnose.Finding) {
	if host == nil {
		return nil
	}
	tenants := host.Tenants()
	for _, mountpoint := range slices.Sorted(maps.Keys(tenants.All())) {
		if n, safe := tenants.MaxReceivers(mountpoint), tenants.DefaultReceivers(); n > safe {
			list = append(list, diagnose.Finding{Check: "tenants", What: "max_receivers", State: diagnose.Warning,
				Text: fmt.Sprintf("a message of %s may have %d receivers on a node; with more than %d it can stall other tenants for seconds, or exceed memory_limit",
					mountpoint, n, safe),
				Remedy: "unless you trust the tenant, run tenant set mountpoint=" + mountpoint + " max_receivers=default"})
		}
	}
	return list
}

// examineMemory reports a memory_limit that leaves no room for the minimum amounts that every tenant gets, or for their max_memory. host may be nil.
func examineMemory(host *broker.Host) (list []diagnose.Finding) {
	if host == nil || len(host.Tenants().All()) == 0 || host.MemoryLimit() == 0 {
		return nil
	}
	warn := func(what, text, remedy string) {
		list = append(list, diagnose.Finding{Check: "tenants", What: what, State: diagnose.Warning, Text: text, Remedy: remedy})
	}
	least, risk := int64(256<<20), "their amounts are not guaranteed"
	if host.Ledger().ReplicatedMemory() != nil { // a cluster
		least, risk = 2*least, risk+", and a failover may exceed memory_limit"
	}
	if host.MemoryLimit() < least {
		warn("memory_limit", "one tenant can use up this memory, and the others are then refused too", fmt.Sprintf("raise memory_limit to %dMB or more", least>>20))
	}
	sum, safe := int64(0), host.Ledger().SafeMemory()
	for mountpoint := range host.Tenants().All() {
		sum += max(0, host.Ledger().TenantMemory().Budget().TenantLimit(mountpoint))
	}
	if sum > safe {
		warn("max_memory", fmt.Sprintf("the tenants may use %d MB together, so %s", sum>>20, risk),
			fmt.Sprintf("give each a max_memory, with a sum of at most %d MB, or raise memory_limit", safe>>20))
	}
	return list
}

// examineDisk reports the tenants that can take each other's disk space. host may be nil.
func examineDisk(host *broker.Host) []diagnose.Finding {
	if host == nil || len(host.Tenants().All()) < 2 {
		return nil
	}
	var limited, unlimited []string
	var sum int64
	for mountpoint, account := range host.Tenants().All() {
		if n := account.Limits().QueuedBytes; n == tenancy.Unlimited {
			unlimited = append(unlimited, mountpoint)
		} else {
			limited, sum = append(limited, mountpoint), sum+min(n, math.MaxInt64-sum)
		}
	}
	slices.Sort(unlimited)
	names := strings.Join(unlimited[:min(len(unlimited), 3)], ", ")
	if len(unlimited) > 3 {
		names += fmt.Sprintf(" and %d more", len(unlimited)-3)
	}
	besides := host.Ledger().DiskLimits(limited) // nothing is reserved against these
	room := host.QuotaCapacity(besides)
	fits, reservable := room.Alone, room.Reservable
	f := diagnose.Finding{Check: "tenants", What: "max_queued_bytes", State: diagnose.Warning, Remedy: "give each tenant a max_queued_bytes"}
	switch {
	case fits >= 0 && sum > fits:
		f.Text = fmt.Sprintf("the tenants may queue %d MB together, and the disk has room for %d MB, so their amounts are not guaranteed", sum>>20, fits>>20)
	case fits >= 0 && sum > room.Beside:
		f.Text = fmt.Sprintf("the tenants may queue %d MB and store %d MB in spools, dead letters, streams and retained messages, beside which the disk has room "+
			"for %d MB of queues, so their amounts are not guaranteed", sum>>20, besides>>20, room.Beside>>20)
		f.Remedy = "lower max_queued_bytes, max_retained_bytes, or the max_bytes of their sinks, bridges, streams, work queues and delayed messages, or use a larger disk"
		return []diagnose.Finding{f}
	case fits >= 0 && sum > reservable && len(unlimited) > 0:
		f.Text = fmt.Sprintf("only %d MB of the %d MB for max_queued_bytes can be reserved, and %s can take the rest", reservable>>20, sum>>20, names)
	case sum > 0 && len(unlimited) > 0 && host.Ledger().DiskIsShort(unlimited[0]) && !host.Ledger().DiskIsShort(""):
		f.Text = "little disk space is left for " + names + ", because most of it is reserved for the max_queued_bytes of other tenants, here or on a machine with a replica"
	case len(unlimited) > 1:
		f.Text = "the queues of " + names + " have no reserved disk space, so one of them can get the publishers of the others refused"
	default:
		return nil
	}
	if room.Beside>>20 > 0 {
		f.Remedy += fmt.Sprintf(", with a sum of at most %d MB, or use a larger disk", room.Beside>>20)
	} else if fits >= 0 {
		f.Remedy = "free some space or use a larger disk, and then " + f.Remedy
	}
	return []diagnose.Finding{f}
}
