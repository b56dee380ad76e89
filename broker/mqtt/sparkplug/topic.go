package sparkplug

import "strings"

// Namespace begins all topic names of Sparkplug B.
const Namespace = "spBv1.0/"

// Certificates begins the topic names at which a Sparkplug Aware server retains births. The topic name of the birth
// follows.
//
// Spec: Sparkplug 3.0 §10.1.4.
const Certificates = "$sparkplug/certificates/"

// Topic is the topic name of a message from or to an edge node or a device.
type Topic struct {
	Group, Node string
	Device      string // "" for the edge node itself
	Kind        string // BIRTH, DATA, CMD or DEATH: the message type without its first letter
}

// ParseTopic parses spBv1.0/GROUP/TYPE/NODE[/DEVICE]. It returns false for any other name, including that of a STATE
// message, whose payload is JSON.
func ParseTopic(name string) (t Topic, ok bool) {
	rest, ok := strings.CutPrefix(name, Namespace)
	if !ok {
		return t, false
	}
	t.Group, rest, _ = strings.Cut(rest, "/")
	kind, rest, _ := strings.Cut(rest, "/")
	var more bool
	t.Node, t.Device, more = strings.Cut(rest, "/")
	switch kind {
	case "NBIRTH", "NDATA", "NCMD", "NDEATH":
		ok = !more
	case "DBIRTH", "DDATA", "DCMD", "DDEATH":
		ok = t.Device != "" && !strings.Contains(t.Device, "/")
	default:
		return t, false
	}
	t.Kind = kind[1:]
	return t, ok && t.Group != "" && t.Node != ""
}

// UsesBirth reports whether the metrics of the message are defined by a birth.
func (t Topic) UsesBirth() bool { return t.Kind == "DATA" || t.Kind == "CMD" }

// Certificate returns the topic name at which the birth of the edge node or device is retained.
func (t Topic) Certificate() string {
	if t.Device == "" {
		return Certificates + Namespace + t.Group + "/NBIRTH/" + t.Node
	}
	return Certificates + Namespace + t.Group + "/DBIRTH/" + t.Node + "/" + t.Device
}
