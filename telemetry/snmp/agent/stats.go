package agent

import "sync/atomic"

// counter names one of the agent's counters.
type counter int

const (
	noFault counter = iota // never counted
	inPkts
	badVersions
	badCommunityNames
	badCommunityUses
	parseErrs
	silentDrops
	unsupportedSecLevels
	notInTimeWindows
	unknownUserNames
	unknownEngineIDs
	wrongDigests
	decryptionErrors
	unknownSecurityModels
	invalidMsgs
	unknownPDUHandlers
	unknownContexts
	outPkts
	limited
	unlisted
	withheld
	panics
	trapsSent
	informsAcked
	notifyFailed
	notifyDropped
	counterCount
)

// counters are the statistics of agent and notifier. Safe for concurrent use.
type counters [counterCount]atomic.Uint64

func (c *counters) add(n counter)        { c[n].Add(1) }
func (c *counters) get(n counter) uint64 { return c[n].Load() }

// Stats are the counters since the process started, in messages. A copy.
type Stats struct {
	InPackets             uint64 // datagrams received
	OutPackets            uint64 // answers and Reports sent
	BadVersions           uint64 // of a version that is unknown or off
	BadCommunityNames     uint64 // with a wrong community, or a right one from a wrong address
	BadCommunityUses      uint64 // SET with a right community
	ParseErrors           uint64 // that are not SNMP
	SilentDrops           uint64 // answers that were too large and had no smaller form
	UnknownSecurityModels uint64
	InvalidMessages       uint64 // with impossible flags
	UnknownPDUHandlers    uint64 // for another engine, or no request
	UnknownContexts       uint64
	RateLimited           uint64 // ignored because their source sent too many
	UnlistedSources       uint64 // ignored because no community or user may come from there
	ReportsWithheld       uint64 // Reports not sent: larger than the message, or too many
	Panics                uint64 // of the codec or the tree, each logged; the message had no answer

	UserStats
	NotificationStats
}

// UserStats counts messages that the user-based security model refused.
//
// Spec: RFC 3414 §3.2.
type UserStats struct {
	UnsupportedSecLevels uint64 // below the level of their user
	NotInTimeWindows     uint64 // replayed, or of a manager that has to synchronise
	UnknownUserNames     uint64
	UnknownEngineIDs     uint64 // discoveries among them
	WrongDigests         uint64
	DecryptionErrors     uint64
}

// NotificationStats counts traps and informs.
type NotificationStats struct {
	NotificationsSent         uint64 // traps sent
	NotificationsAcknowledged uint64 // informs
	NotificationsFailed       uint64 // attempts that failed
	NotificationsDropped      uint64 // not acknowledged, each repetition included, or replaced before they were sent
}

// stats returns a copy for readers.
func (c *counters) stats() Stats {
	return Stats{
		InPackets: c.get(inPkts), OutPackets: c.get(outPkts),
		BadVersions: c.get(badVersions), BadCommunityNames: c.get(badCommunityNames),
		BadCommunityUses: c.get(badCommunityUses),
		ParseErrors:      c.get(parseErrs), SilentDrops: c.get(silentDrops),
		UnsupportedSecLevels: c.get(unsupportedSecLevels), NotInTimeWindows: c.get(notInTimeWindows),
		UnknownUserNames: c.get(unknownUserNames), UnknownEngineIDs: c.get(unknownEngineIDs),
		WrongDigests: c.get(wrongDigests), DecryptionErrors: c.get(decryptionErrors),
		UnknownSecurityModels: c.get(unknownSecurityModels), InvalidMessages: c.get(invalidMsgs),
		UnknownPDUHandlers: c.get(unknownPDUHandlers), UnknownContexts: c.get(unknownContexts),
		RateLimited: c.get(limited), UnlistedSources: c.get(unlisted), ReportsWithheld: c.get(withheld),
		Panics:            c.get(panics),
		NotificationsSent: c.get(trapsSent), NotificationsAcknowledged: c.get(informsAcked),
		NotificationsFailed: c.get(notifyFailed), NotificationsDropped: c.get(notifyDropped),
	}
}
