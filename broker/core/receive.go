package core

import (
	"slices"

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

// infos returns the listeners that have been opened. It does not block.
func (ls *Listeners) infos() (all []*hook.ListenerInfo) {
	for _, info := range ls.opened.Range {
		all = append(all, info.(*hook.ListenerInfo))
	}
	return all
}

// ChecksUsers reports whether a plugin has users in the default mountpoint, or in that of a listener that has been opened.
func (ls *Listeners) ChecksUsers() bool {
	chain := ls.chain.Load()
	return chain.ChecksUsers("") || slices.ContainsFunc(ls.infos(), func(l *hook.ListenerInfo) bool { return chain.ChecksUsers(l.Mountpoint) })
}

// BindClientIDs reports whether there are listeners for a mountpoint, and all have use_username_as_clientid.
func (ls *Listeners) BindClientIDs(mountpoint string) bool {
	list := slices.DeleteFunc(ls.infos(), func(l *hook.ListenerInfo) bool {
		_, deleted := ls.deleted.Load(l)
		return deleted || l.Mountpoint != mountpoint
	})
	return len(list) > 0 && !slices.ContainsFunc(list, func(l *hook.ListenerInfo) bool { return !l.UsernameAsID })
}
