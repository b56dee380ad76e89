package manual

import (
	"bytes"
	"fmt"
	"html"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	md "github.com/russross/blackfriday/v2"
)

// manPage is a manual page, made of pages in docs/.
type manPage struct {
	file    string // NAME.SECTION
	purpose string // for whatis(1)
	pages   []string
}

// manPages are all manual pages. Messages, packages and unit files refer to them by name.
var manPages = []manPage{
	{"lunemq.8", "MQTT broker with Lua hooks, SNMP and Graphite", []string{"reference/lunemq.md", "guides/systemd.md", "concepts/sessions.md", "concepts/delivery.md",
		"reference/limits.md", "guides/work-queues.md", "guides/http-publish.md", "guides/delayed-publish.md", "guides/server-subscriptions.md", "guides/share-strategies.md", "guides/rewrite.md", "guides/streams.md", "guides/small-devices.md", "concepts/spools.md", "guides/from-vernemq.md", "reference/vernemq-defaults.md", "concepts/versions.md"}},
	{"lunemq-admin.8", "administer a running LuneMQ broker", []string{"reference/lunemq-admin.md", "guides/command-line.md", "reference/http-api.md"}},
	{"lunemq.conf.5", "configuration file of LuneMQ", []string{"reference/settings.md"}},
	{"lunemq-bench.1", "benchmark an MQTT broker", []string{"guides/benchmark.md"}},
	{"lunemq-tutorial.7", "first steps with LuneMQ", []string{"getting-started/tutorial.md"}},
	{"lunemq-auth.7", "authentication, users and ACLs in LuneMQ", []string{"guides/authentication.md", "guides/users.md", "guides/dynamic-security.md",
		"guides/jwt.md", "guides/ldap.md", "guides/bans.md", "guides/single-sign-on.md"}},
	{"lunemq-tls.7", "TLS and client certificates in LuneMQ", []string{"guides/tls.md"}},
	{"lunemq-hardening.7", "secure a LuneMQ broker, and its firewall ports", []string{"guides/hardening.md", "guides/firewall.md"}},
	{"lunemq-lua.7", "Lua scripts, hooks and libraries of LuneMQ", []string{"guides/lua.md", "guides/timers.md", "guides/codecs.md", "guides/sparkplug.md", "reference/hooks.md", "reference/lua-api.md"}},
	{"lunemq-webhooks.7", "webhooks of LuneMQ", []string{"guides/webhooks.md", "reference/hooks.md"}},
	{"lunemq-wasm.7", "WebAssembly plugins for LuneMQ", []string{"guides/webassembly.md"}},
	{"lunemq-bridge.7", "bridge LuneMQ to other MQTT brokers", []string{"guides/bridges.md"}},
	{"lunemq-monitoring.7", "monitor LuneMQ with Prometheus, Graphite or SNMP", []string{"guides/monitoring.md", "guides/presence.md", "guides/custom-metrics.md", "guides/tracing.md", "reference/metrics.md"}},
	{"lunemq-runbooks.7", "respond to the alarms of LuneMQ", []string{"runbooks.md"}},
	{"lunemq-troubleshooting.7", "diagnose problems of LuneMQ and repair its store", []string{"guides/troubleshooting.md", "guides/store-repair.md"}},
	{"lunemq-backup.7", "back up and restore LuneMQ", []string{"guides/backup.md"}},
	{"lunemq-upgrading.7", "upgrade a LuneMQ broker or cluster", []string{"guides/upgrading.md"}},
	{"lunemq-cluster.7", "LuneMQ clusters, replicas and failover", []string{"guides/cluster.md", "guides/replace-machine.md", "concepts/cluster-guarantees.md"}},
	{"lunemq-container.7", "run LuneMQ in a container", []string{"guides/containers.md"}},
	{"lunemq-kubernetes.7", "run a LuneMQ cluster on Kubernetes", []string{"guides/kubernetes.md"}},
	{"lunemq-mosquitto.7", "migrate from Mosquitto to LuneMQ", []string{"guides/from-mosquitto.md", "guides/import-mosquitto.md", "reference/mosquitto-options.md"}},
	{"lunemq-emqx.7", "migrate from EMQX to LuneMQ", []string{"guides/from-emqx.md", "reference/emqx-settings.md"}},
}

// installedDocs is where the packages put docs/.
const installedDocs = "/usr/share/doc/lunemq/docs/"

// reference returns the name by which texts refer to the page: "lunemq.conf(5)".
func (m manPage) reference() string {
	section := path.Ext(m.file)
	return strings.TrimSuffix(m.file, section) + "(" + section[1:] + ")"
}

// pageOfMan returns the first page of the manual page with a reference, or "" if there is none.
func pageOfMan(reference string) string {
	for _, m := range manPages {
		if m.reference() == reference {
			return m.pages[0]
		}
	}
	return ""
}

// parse parses a page of docs/.
func parse(page []byte) *md.Node {
	return md.New(md.WithExtensions(md.NoIntraEmphasis | md.Tables | md.FencedCode | md.SpaceHeadings)).Parse(page)
}

// plainText returns the text of a node without its markup.
func plainText(node *md.Node) (text string) {
	for _, n := range descendants(node) {
		text += html.UnescapeString(string(n.Literal))
	}
	return text
}

// render returns the manual page in roff. The first page of docs/ gives it its sections, and each further one is a section.
func (m manPage) render(read func(page string) ([]byte, error)) (string, error) {
	name, section, _ := strings.Cut(strings.TrimSuffix(m.reference(), ")"), "(")
	documents := []*md.Node{parse(fmt.Appendf(nil, "# %s %s \"\" LuneMQ\n\n## NAME\n\n%s - %s\n", strings.ToUpper(name), section, name, m.purpose))}
	seeAlso := []string{"lunemq(8)", "lunemq-admin(8)", "lunemq.conf(5)"}
	for i, page := range m.pages {
		source, err := read(page)
		if err != nil {
			return "", err
		}
		document := parse(source)
		for _, n := range descendants(document) {
			switch n.Type {
			case md.Heading:
				adaptHeading(n, i == 0)
			case md.Link:
				seeAlso = append(seeAlso, m.adaptLink(n, page)...)
			case md.Text:
				n.Literal = []byte(html.UnescapeString(string(n.Literal)))
			case md.HTMLSpan:
				if string(n.Literal) == "<br>" {
					n.Type = md.Hardbreak
				}
			}
		}
		for _, n := range descendants(document) {
			if n.Type == md.Table {
				tableToList(n)
			}
		}
		documents = append(documents, document)
	}
	for _, other := range manPages {
		if m.file == "lunemq.8" { // the entry point lists them all
			seeAlso = append(seeAlso, other.reference())
		}
	}
	slices.Sort(seeAlso)
	seeAlso = slices.DeleteFunc(slices.Compact(seeAlso), func(s string) bool { return s == m.reference() })
	documents = append(documents, parse([]byte("## SEE ALSO\n\n"+strings.Join(seeAlso, ",\n")+"\n")))

	var roff bytes.Buffer
	renderer := md2man.NewRoffRenderer()
	for _, document := range documents {
		document.Walk(func(n *md.Node, entering bool) md.WalkStatus { return renderer.RenderNode(&roff, n, entering) })
	}
	return polish(roff.String()), nil
}

func descendants(root *md.Node) (nodes []*md.Node) {
	root.Walk(func(n *md.Node, entering bool) md.WalkStatus {
		if entering {
			nodes = append(nodes, n)
		}
		return md.GoToNext
	})
	return nodes
}

func node(kind md.NodeType, literal string, children ...*md.Node) *md.Node {
	n := md.NewNode(kind)
	n.Literal = []byte(literal)
	for _, child := range children {
		n.AppendChild(child)
	}
	return n
}

func children(n *md.Node) (list []*md.Node) {
	for child := n.FirstChild; child != nil; child = child.Next {
		list = append(list, child)
	}
	return list
}

// adaptHeading makes a heading a section (level 2) or a subsection (level 3) of the manual page.
func adaptHeading(n *md.Node, firstPage bool) {
	title := strings.ReplaceAll(plainText(n), `"`, "")
	switch {
	case !firstPage:
		n.Level++
	case n.Level == 1:
		n.Level, title = 2, "Description"
	}
	if n.Level == 2 && !strings.Contains(title, "_") { // identifiers keep their case
		title = strings.ToUpper(title)
	}
	n.FirstChild, n.LastChild = nil, nil
	n.AppendChild(node(md.Text, title))
}

// adaptLink replaces a link by its text and the place where a reader of the manual finds the target. It returns the
// manual pages that it names.
func (m manPage) adaptLink(n *md.Node, from string) (named []string) {
	target, _, _ := strings.Cut(string(n.Destination), "#")
	place := string(n.Destination)
	if !strings.Contains(target, "://") {
		page := path.Join(path.Dir(from), target)
		place = installedDocs + page
		if i := slices.IndexFunc(manPages, func(other manPage) bool { return slices.Contains(other.pages, page) }); i >= 0 {
			place = manPages[i].reference()
			named = []string{place}
		}
		// A name in code font is enough to find a setting, a command or an alarm.
		if target == "" || slices.Contains(m.pages, page) || named != nil && strings.HasPrefix(from, "reference/") && n.LastChild.Type == md.Code {
			place = ""
		}
	}
	text := plainText(n)
	for _, child := range children(n) {
		n.InsertBefore(child)
	}
	if place != "" && place != text {
		n.InsertBefore(node(md.Text, " (see "+place+")"))
	}
	n.Unlink()
	return named
}

// tableToList replaces a table by a definition list, because few tables fit into 80 columns.
func tableToList(table *md.Node) {
	list := node(md.List, "")
	list.ListFlags = md.ListTypeDefinition
	header := children(table.FirstChild.FirstChild)
	for _, row := range children(table.LastChild) {
		cells := children(row)
		definition := node(md.Paragraph, "")
		for i, cell := range cells[1:] {
			if plainText(cell) == "" {
				continue
			}
			if definition.FirstChild != nil {
				definition.AppendChild(node(md.Hardbreak, ""))
			}
			if label := plainText(header[i+1]); len(cells) > 2 && label != "" && label != "Description" {
				definition.AppendChild(node(md.Text, label+": "))
			}
			for _, child := range children(cell) {
				definition.AppendChild(child)
			}
		}
		term := node(md.Item, "", node(md.Paragraph, "", append([]*md.Node{node(md.Text, zeroWidth)}, children(cells[0])...)...))
		item := node(md.Item, "", definition)
		term.ListFlags, item.ListFlags = md.ListTypeTerm|md.ListTypeDefinition, md.ListTypeDefinition
		list.AppendChild(term)
		list.AppendChild(item)
	}
	table.InsertBefore(list)
	table.Unlink()
}

// zeroWidth stands for \& until polish. It keeps an empty term from taking the next line.
const zeroWidth = "\x00"

var (
	// ascii keeps groff from printing typographic characters, with which commands could not be copied or searched for.
	ascii    = strings.NewReplacer(`\\`, `\e`, `\-`, `\-`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, zeroWidth, `\&`)
	longWord = regexp.MustCompile(`\S{50,}`)
	breaks   = strings.NewReplacer("/", `/\:`, ",", `,\:`, "&-", `&\:-`)
)

// polish adapts the output of go-md2man to what lintian and terminals expect.
func polish(roff string) string {
	var b strings.Builder
	example := false
	for line := range strings.Lines(roff) {
		switch {
		case strings.HasPrefix(line, ".TH "):
			line = `.\" Generated by make generate from docs/; do not edit.` + "\n" + ".nr HY 0\n.ds AD l\n" + line + ".nh\n.ad l\n"
		case line == ".EX\n" || line == ".EE\n":
			if example = line == ".EX\n"; example {
				line = ".IP \"\" 4\n" + line
			} else {
				line += ".nh\n" // .EE turns hyphenation on
			}
		case example:
			line = ascii.Replace(line)
		case strings.TrimSpace(line) == "":
			continue
		case !strings.HasPrefix(line, "."):
			line = ascii.Replace(longWord.ReplaceAllStringFunc(strings.TrimLeft(line, " "), breaks.Replace))
		}
		b.WriteString(line)
	}
	return b.String()
}
