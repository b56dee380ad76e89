package core

import (
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// mightReceive implements registry.Deps.MightReceive. The store does not record the listener of a session, so a
// message is queued if any listener would deliver it. Sessions of bridges are not restricted.
func (b *Broker) mightReceive(key mqtt.SessionKey, username string, grants *acl.Grants, topic string) bool {
	client := &hook.Client{Key: key, Username: username, HasUser: username != ""}
	client.SetGrants(grants)
	permitted := true // until a listener is open
	b.Listeners.opened.Range(func(_, info any) bool {
		client.Listener = info.(*hook.ListenerInfo)
		permitted = client.MayReceive(topic)
		return !permitted
	})
	return permitted || b.Server.IsReserved(key)
}

// named returns a listener that has been opened, or nil. It does not block.
func (ls *Listeners) named(name string) *hook.ListenerInfo {
	stored, _ := ls.opened.Load(name)
	info, _ := stored.(*hook.ListenerInfo)
	return info
}

// ChecksUsers reports whether a plugin has users in the default mountpoint, or in that of a listener that has been opened.
func (ls *Listeners) ChecksUsers() bool {
	chain := ls.chain.Load()
	checks := chain.ChecksUsers("")
	ls.opened.Range(func(_, info any) bool {
		checks = checks || chain.ChecksUsers(info.(*hook.ListenerInfo).Mountpoint)
		return !checks
	})
	return checks
}
