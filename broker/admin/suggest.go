package admin

import (
	"strings"

	"github.com/lunemq/lunemq/conf/value"
)

// Equivalent returns a hint for a word that is a command of other brokers or of service managers, naming what
// does the same here. It returns "" for other words.
func Equivalent(word string) string {
	switch word {
	case "version":
		return "node show shows the broker's version, --version shows the version of this program"
	case "top", "clients", "connections":
		return "session show --order_by=queue_size:desc --watch shows the clients, node status --watch the statistics of the node"
	case "status", "info", "health":
		return "node status shows statistics, doctor looks for problems"
	case "start", "stop", "restart":
		return "systemctl " + word + " lunemq does this; node stop and node start only stop and resume serving clients"
	case "reload":
		return "config reload reloads the configuration, ACL and password files; config check FILE previews the changes"
	case "user", "users", "passwd", "password":
		return "user add, user passwd and user show manage stored users; lunemq passwd FILE USER edits a password file"
	case "acl":
		return "ACL rules are in the file acl.acl_file, which is reloaded when it changes, and in roles (role show); explain publish shows which rule applies"
	case "kick", "disconnect", "ban":
		return "session disconnect client-id=ID closes a connection; --cleanup also deletes the session"
	case "topics", "subscriptions":
		return "session show --topic --client_id lists subscriptions, retain show retained messages"
	case "serve", "check", "restore", "store repair", "rejoin", "prestop":
		return "lunemq " + word + " does this"
	}
	return ""
}

// Suggest returns `, did you mean "x"?` with the valid word that is most similar to word. If none
// is similar, it lists the valid words, or returns "" if there are many.
func Suggest(word string, valid []string) string {
	if best := nearest(word, valid); best != "" || len(valid) == 0 || len(valid) > 40 {
		return best
	}
	return "; valid: " + strings.Join(valid, ", ")
}

// nearest is Suggest without the list.
func nearest(word string, valid []string) string {
	best, least := "", len(strings.TrimLeft(word, "-"))/3+2 // the dashes of a flag do not count
	for _, v := range valid {
		if d := distance(word, v); d < least {
			best, least = v, d
		}
	}
	if best == "" {
		return ""
	}
	return `, did you mean "` + best + `"?`
}

// distance returns the number of edits between a word and a name. "-" and "_" are equal. A very
// long word is not similar to any name.
func distance(word, name string) int {
	const longest = 64
	if len(word) > longest {
		return longest
	}
	fold := strings.NewReplacer("_", "-")
	return value.Distance(strings.ToLower(fold.Replace(word)), strings.ToLower(fold.Replace(name)))
}
