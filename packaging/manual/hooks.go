package manual

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/plugins/webhook"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// hookPage is the section of one hook.
type hookPage struct {
	Name, Doc         string
	Versions          string // of MQTT; "" = all
	Decides, Scripts  bool
	Webhook           string // its name for webhooks; "" = they do not have it
	Fields, Modifiers []fieldRow
}

// fieldRow is a field or a modifier.
type fieldRow struct {
	Name, Type, Doc string
	Webhook         string // another name in webhook requests; "-" = they lack it
	WebhookOnly     bool
	Properties      []string // the members of the field "properties"
}

func hooks() (pages []hookPage, err error) {
	inScripts := hook.Of((*engine.Hooks)(nil))
	for _, point := range hook.Points {
		for _, name := range []string{point.Name, point.Name + "_m5"} {
			h := schema.Hooks[name]
			if h == nil {
				continue
			}
			p := hookPage{Name: name, Doc: point.Doc, Decides: point.Flavour == hook.AllTillOK, Scripts: slices.Contains(inScripts, point.Name)}
			if point.V5 {
				p.Versions = map[bool]string{true: "3.1 and 3.1.1", false: "5.0"}[name == point.Name]
			}
			if called := strings.Replace(name, "change_config", "on_config_change", 1); slices.Contains(webhook.HookNames(), called) {
				p.Webhook = called
			}
			p.Fields = fieldRows("", h.Arguments)
			if h.Modifiers != nil {
				p.Modifiers = fieldRows("", h.Modifiers)
			}
			for _, row := range slices.Concat(p.Fields, p.Modifiers) {
				if row.Doc == "" {
					return nil, fmt.Errorf("the field %s of %s has no Doc", row.Name, name)
				}
			}
			pages = append(pages, p)
		}
	}
	return pages, nil
}

// fieldRows returns the members of a field, each followed by its own. Properties are only named.
func fieldRows(prefix string, parent *schema.Field) (rows []fieldRow) {
	for _, f := range parent.Effective(true) {
		if f.Name == "" { // the entry of a list
			continue
		}
		row := fieldRow{Name: prefix + f.Name, Type: fieldType(f), Doc: f.Doc, Webhook: f.Webhook, WebhookOnly: !slices.Contains(parent.Effective(false), f)}
		var members []fieldRow
		switch {
		case f.Name == "properties":
			for _, m := range f.Members {
				row.Properties = append(row.Properties, m.Name)
			}
		case f.Kind == schema.Object:
			members = fieldRows(row.Name+".", f)
		case f.Kind == schema.Topics:
			members = fieldRows(row.Name+"[].", f)
		}
		rows = append(append(rows, row), members...)
	}
	return rows
}

func fieldType(f *schema.Field) string {
	name := map[schema.Kind]string{
		schema.Text: "string", schema.Bytes: "bytes", schema.Binary: "binary", schema.Address: "string", schema.Integer: "integer", schema.Boolean: "boolean",
		schema.Object: "object", schema.List: "list", schema.Topics: "list", schema.UserProperties: "list", schema.Changes: "object",
		schema.Scalars: "object", schema.Rows: "list",
	}[f.Kind]
	if f.Words() != nil {
		name = codes(f.Words())
	}
	name += map[time.Duration]string{time.Second: ", seconds", time.Millisecond: ", milliseconds"}[f.Unit()]
	if f.Optional {
		name += ", optional"
	}
	return name
}

// properties returns the MQTT 5.0 properties of all hooks, sorted by name.
func properties() (rows []fieldRow) {
	for _, h := range schema.Hooks {
		for _, object := range []*schema.Field{h.Arguments, h.Modifiers, h.Refusal} {
			if object == nil {
				continue
			}
			for _, f := range object.Members {
				if f.Name == "properties" {
					rows = append(rows, fieldRows("", f)...)
				}
			}
		}
	}
	for i := range rows {
		rows[i].WebhookOnly = false // depends on the hook
	}
	slices.SortFunc(rows, func(a, b fieldRow) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(rows, func(a, b fieldRow) bool { return a.Name == b.Name })
}

// luaMissing returns the functions of Lua 5.1 that scripts do not have, by the reason.
func luaMissing() map[string][]string {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(sandbox.Missing)) {
		names[sandbox.Missing[name]] = append(names[sandbox.Missing[name]], name)
	}
	return names
}
