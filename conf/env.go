package conf

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// envPrefixes has the prefixes of variables with settings. The later one has priority.
var envPrefixes = []string{imagePrefix, "LUNEMQ_"}

// imagePrefix is the prefix of the variables of VerneMQ's container image.
const imagePrefix = "DOCKER_VERNEMQ_"

// envForeign matches variables that have one of our prefixes and are not settings. They belong to lunemq-admin,
// or Kubernetes sets them for each service with a name that begins with lunemq. LUNEMQ_GRAPHITE_PORT may be
// either, so the value decides.
var envForeign = regexp.MustCompile(`(?i)^LUNEMQ_(ADMIN_(SOCKET|URL|API_KEY)=|PORT=|` +
	`(\w+_)?(SERVICE_(HOST|PORT(_\w+)?)=|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?=))`)

// envEntries returns the assignments in variables, sorted by name for each prefix. __ stands for a
// dot, and case is ignored.
func envEntries(env []string) ([]Entry, []Problem) {
	var entries []Entry
	var problems []Problem
	sorted := slices.Sorted(slices.Values(env))
	for _, prefix := range envPrefixes {
		for _, kv := range sorted {
			name, val, _ := strings.Cut(kv, "=")
			rest, ok := strings.CutPrefix(strings.ToUpper(name), prefix)
			if !ok || rest == "" || envForeign.MatchString(kv) {
				continue
			}
			from := Origin{Kind: FromEnv, Name: name}
			e := Entry{Key: strings.ToLower(strings.ReplaceAll(rest, "__", ".")), Value: written(val)}
			if prefix == imagePrefix {
				var p Problem
				if e, p = imageEntry(name, rest, val); p.Text != "" {
					problems = append(problems, p.at(from))
				}
			}
			e.Origin = from
			if e.Key != "" {
				entries = append(entries, e)
			}
		}
	}
	return entries, problems
}

// imageEntry reads a variable like the start script of VerneMQ's image, which writes vernemq.conf. rest is
// the name after the prefix, in capitals. The key is empty for variables that the script uses itself.
func imageEntry(name, rest, val string) (e Entry, p Problem) {
	if user, ok := strings.CutPrefix(rest, "USER_"); ok {
		user = strings.ReplaceAll(strings.ToLower(user), ".", `\.`)
		return Entry{Key: "passwd.user." + user, Value: written(val)}, p
	}
	for _, own := range []string{"SWARM", "COMPOSE", "KUBERNETES_"} {
		if strings.HasPrefix(rest, own) {
			return e, Problem{Token: name, Severity: Warning, Text: fmt.Sprintf(noEffect, name),
				Remedy: "remove it; nodename is the name of this node, and cluster.etcd.peers lists the other nodes"}
		}
	}
	if strings.HasPrefix(rest, "DISCOVERY_") { // without an error, each node would be a broker of its own
		return e, Problem{Token: name, Text: name + " does not join a cluster here",
			Remedy: "remove it; for a cluster set nodename, cluster.secret, cluster.etcd.mode and cluster.etcd.peers, see lunemq-cluster(7)"}
	}
	e.Key = strings.ToLower(strings.ReplaceAll(rest, "__", "."))
	e.Value, p = parseValue(e.Key, val)
	if e.Key == "nodename" && !strings.Contains(e.Value, "@") {
		e.Value = "VerneMQ@" + e.Value
	}
	return e, p
}
