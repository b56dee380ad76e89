package mosquittodb

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Report says what was imported and what was skipped.
type Report struct {
	Sessions, Subscriptions, Queued, Retained int
	// InFlight is how many of the queued messages Mosquitto had already sent.
	InFlight int
	// Inbound is the number of QoS 2 messages that waited for PUBREL, and were published by the import.
	Inbound int
	// Shutdown is set if Mosquitto wrote the file when it stopped.
	Shutdown bool
	// Mountpoints are those that have sessions or retained messages.
	Mountpoints map[string]bool
	Notes       [reasons]Note
}

// Reason is the subject of a Note.
type Reason int

// Reasons for skipping something, then reasons for a warning about something that was imported.
const (
	ExpiredSession Reason = iota
	MessageOfExpiredSession
	ExpiredMessage
	QoS0Message
	SystemTopic
	UnusedMessage
	UnusedSubscription

	Bridge
	InvalidProperties
	UncertainOwner
	LongQueue
	LongClientID
	DeepTopic
	reasons
)

// texts have the subject of each reason, and its explanation or remedy.
var texts = [reasons][2]string{
	ExpiredSession:          {"sessions that have expired, or that end with their connection"},
	MessageOfExpiredSession: {"messages of those sessions"},
	ExpiredMessage:          {"expired messages"},
	QoS0Message:             {"queued QoS 0 messages", "LuneMQ does not store them."},
	SystemTopic:             {"retained messages below $SYS", "LuneMQ publishes its own."},
	UnusedMessage:           {"messages of sessions that are not in the file", "Mosquitto does not save a session whose client last connected with a clean start."},
	UnusedSubscription:      {"subscriptions of sessions that are not in the file"},

	Bridge:            {"sessions that seem to belong to bridges of Mosquitto", "To give a bridge its queue, import again with --replace --bridge CLIENT_ID=NAME."},
	InvalidProperties: {"messages with properties that MQTT 5.0 forbids", "All properties of these messages were removed."},
	UncertainOwner:    {"sessions whose client may have been anonymous", "The first client that is authorized to resume such a session becomes its owner."},
	LongQueue:         {"queues above max_offline_messages or max_queue_bytes", "They were imported in full. Raise the limits before you start the broker, or it will drop messages."},
	LongClientID:      {"client identifiers longer than max_client_id_size", "Raise it, or these clients cannot connect."},
	DeepTopic:         {"topics and filters with more levels than topic_max_depth", "Raise it, or clients cannot publish or subscribe to them."},
}

// Note counts the occurrences of a reason.
type Note struct {
	Count    int
	Examples []string // the first client identifiers or topics
}

const maxExamples = 3

func (r *Report) note(reason Reason, example string) {
	n := &r.Notes[reason]
	n.Count++
	if len(n.Examples) < maxExamples && !slices.Contains(n.Examples, example) {
		n.Examples = append(n.Examples, example)
	}
}

// String returns the summary for the operator, as whole lines. It has client identifiers and topics, but no payloads.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Imported:\n  sessions: %d\n  subscriptions: %d\n  queued messages: %d (%d in flight)\n  retained messages: %d\n",
		r.Sessions, r.Subscriptions, r.Queued, r.InFlight, r.Retained)
	if r.Inbound > 0 {
		fmt.Fprintf(&b, "  QoS 2 messages that waited for PUBREL, now published: %d\n", r.Inbound)
	}
	for reason, n := range r.Notes {
		if n.Count == 0 {
			continue
		}
		kind := "Skipped"
		if Reason(reason) >= Bridge {
			kind = "Warning"
		}
		fmt.Fprintf(&b, "%s: %s: %d", kind, texts[reason][0], n.Count)
		if len(n.Examples) > 0 {
			var quoted []string
			for _, x := range n.Examples {
				quoted = append(quoted, strconv.Quote(x))
			}
			fmt.Fprintf(&b, " (such as %s)", strings.Join(quoted, ", "))
		}
		fmt.Fprintln(&b, strings.TrimSpace(". "+texts[reason][1]))
	}
	if r.Sessions > 0 {
		b.WriteString("Note: Mosquitto does not save shared subscriptions. Clients that had one must subscribe again.\n")
	}
	if !r.Shutdown {
		b.WriteString("Warning: Mosquitto was running when it wrote this file, so later changes are missing. " +
			"If it still runs, stop it and import again with --replace.\n")
	}
	return b.String()
}
