package lualib

import (
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/metric"
)

const metricOptions = "labels (array of names), help, unit, expire (seconds without an update after which a series is removed; " +
	"default never), max_series (default 1000), decimals (places in the integers of SNMP; default 0 for a counter, otherwise 3)"

var (
	metricName   = Param{"name", "string", "letters, digits and underscores"}
	metricLabels = Param{"...", "string|number|boolean|table", "a value for each label in their order, or one table of values by label name"}
	metricGet    = Function{Name: "get", Params: []Param{metricLabels}, Returns: "number?",
		Doc: "Returns the value of a series on this node, or nil if it does not exist. Of a histogram it returns the number of observations."}
	metricRemove = Function{Name: "remove", Params: []Param{metricLabels}, Returns: "boolean",
		Doc: "Removes a series. Returns false if it did not exist."}
	metricInc = metricUpdate("inc", "", "Adds 1.")
)

// metricUpdate declares a method that changes a series. param is the name of its number, "" = it has none.
func metricUpdate(name, param, doc string) Function {
	f := Function{Name: name, Params: []Param{metricLabels}, Returns: "boolean",
		Doc: doc + " The result is false if the update was dropped because of a limit or its value."}
	if param != "" {
		f.Params = []Param{{param, "number", "a finite number"}, metricLabels}
	}
	return f
}

// metricFunctions has the constructors by metric.Kind.
var metricFunctions = []Function{
	{Name: "counter", Params: []Param{metricName, {"options", "table?", metricOptions}}, Returns: "lunemq.counter",
		Doc:     "Declares a counter, a number that only rises.",
		Methods: []Function{metricInc, metricUpdate("add", "amount", "Adds an amount that is not negative."), metricGet, metricRemove}},
	{Name: "gauge", Params: []Param{metricName, {"options", "table?", "as for metrics.counter"}}, Returns: "lunemq.gauge",
		Doc: "Declares a gauge, a number that rises and falls.",
		Methods: []Function{metricUpdate("set", "value", "Sets the value."), metricInc, metricUpdate("dec", "", "Subtracts 1."),
			metricUpdate("add", "amount", "Adds an amount, which may be negative."), metricGet, metricRemove}},
	{Name: "histogram", Params: []Param{metricName, {"options", "table", "buckets (array of 1 to 32 ascending upper bounds), and those of metrics.counter"}},
		Returns: "lunemq.histogram", Doc: "Declares a histogram, which counts values in buckets.",
		Methods: []Function{metricUpdate("observe", "value", "Counts a value."), metricGet, metricRemove}},
}

var metricsModule = Module{
	Name: "metrics", Doc: "Custom metrics, which all exporters show. They keep their values when the script is reloaded.",
	Functions: metricFunctions,
	open: func(b *binding) map[string]lua.LGFunction {
		all := map[string]lua.LGFunction{}
		for kind, f := range metricFunctions {
			all[f.Name] = func(L *lua.LState) int { return b.metricDeclare(L, metric.Kind(kind)) }
		}
		return all
	},
}

// Costs of metrics, alarms and timers in instructions and bytes.
const (
	stepsDeclare = 200
	stepsUpdate  = 10
	costMethod   = 256
)

// metricDeclare returns a table with the methods of a metric.
func (b *binding) metricDeclare(L *lua.LState, kind metric.Kind) int {
	b.state.Spend(L, stepsDeclare)
	m, err := b.port.Declare(b.metricSpec(L, kind))
	if err != nil {
		L.RaiseError("metrics.%s: %s", kind, err.Error())
	}
	methods := metricFunctions[kind].Methods
	self := b.state.NewTable(L, 0, len(methods))
	b.state.Charge(L, len(methods)*costMethod)
	for _, f := range methods {
		self.RawSetString(f.Name, L.NewClosure(b.metricMethod(m, self, f.Name), self))
	}
	L.Push(self)
	return 1
}

// metricSpec reads the arguments of a constructor.
func (b *binding) metricSpec(L *lua.LState, kind metric.Kind) metric.Spec {
	b.state.Charge(L, len(text(L, 1)))
	spec := metric.Spec{Name: strings.Clone(text(L, 1)), Kind: kind, Decimals: metric.DefaultDecimals(kind)}
	if L.Get(2) == lua.LNil {
		return spec
	}
	what := "metrics." + kind.String()
	o := Copy(L, b.state, what, L.Get(2)).(*Table)
	if len(o.Items) > 0 {
		L.RaiseError(`%s: the options are an array; write {labels = {"device"}}`, what)
	}
	for _, e := range o.Keys {
		n, isNumber := e.Value.(float64)
		whole := isNumber && n == float64(int32(n))
		ok, want := false, "a string"
		switch e.Key {
		case "help":
			spec.Help, ok = e.Value.(string)
		case "unit":
			spec.Unit, ok = e.Value.(string)
		case "labels":
			spec.Labels, ok = arrayOf[string](e.Value)
			want = "an array of strings"
		case "buckets":
			spec.Buckets, ok = arrayOf[float64](e.Value)
			want = "an array of numbers"
		case "expire":
			spec.Expire, ok = duration(n)
			ok, want = ok && isNumber, "seconds, from 0 to 366 days"
		case "max_series":
			spec.MaxSeries, ok, want = int(n), whole && n > 0, "a positive integer"
		case "decimals":
			spec.Decimals, ok, want = int(n), whole, "an integer"
		default:
			L.RaiseError("%s: unknown option %.40q; there are labels, help, unit, buckets, expire, max_series and decimals", what, formValue(e.Key))
		}
		if !ok {
			L.RaiseError("%s: the option %s must be %s", what, e.Key, want)
		}
	}
	return spec
}

// arrayOf returns the items of a copied table, if it is an array that has only values of type T.
func arrayOf[T any](v any) (list []T, ok bool) {
	t, ok := v.(*Table)
	if !ok || len(t.Keys) > 0 {
		return nil, false
	}
	for _, item := range t.Items {
		x, ok := item.(T)
		if !ok {
			return nil, false
		}
		list = append(list, x)
	}
	return list, true
}

// duration converts seconds. ok is false unless they are from 0 to resources.MaxDelay.
func duration(seconds float64) (d time.Duration, ok bool) {
	if !(seconds >= 0 && seconds <= resources.MaxDelay.Seconds()) {
		return 0, false
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Microsecond), true
}

// metricMethod returns a method of the metric with the table self.
func (b *binding) metricMethod(m *resources.Metric, self *lua.LTable, name string) lua.LGFunction {
	op, constant, hasNumber := resources.Add, 1.0, false
	switch name {
	case "dec":
		constant = -1
	case "add":
		hasNumber = true
	case "set":
		op, hasNumber = resources.Assign, true
	case "observe":
		op, hasNumber = resources.Observe, true
	case "remove":
		op = resources.Remove
	}
	return func(L *lua.LState) int {
		if L.Get(1) != lua.LValue(self) {
			L.RaiseError("metric %s: call %s with a colon, as in m:%s(...)", m.Name, name, name)
		}
		v, from := constant, 2
		if hasNumber {
			n, ok := L.Get(2).(lua.LNumber)
			if !ok {
				L.RaiseError("metric %s: the first argument of %s is %s, want a number, followed by the label values", m.Name, name, L.Get(2).Type().String())
			}
			v, from = float64(n), 3
		}
		labels := b.labelValues(L, m, from, make([]string, 0, metric.MaxLabels))
		if name == "get" {
			if v, ok := b.port.Get(m, labels...); ok {
				L.Push(lua.LNumber(v))
			} else {
				L.Push(lua.LNil)
			}
			return 1
		}
		ok, err := b.port.Update(m, op, v, labels...)
		if err != nil {
			L.RaiseError("%s", err.Error())
		}
		L.Push(lua.LBool(ok))
		return 1
	}
}

// labelValues appends the label values that begin at argument from.
func (b *binding) labelValues(L *lua.LState, m *resources.Metric, from int, values []string) []string {
	byName, _ := L.Get(from).(*lua.LTable)
	if n := L.GetTop() - from + 1; byName != nil && n == 1 {
		b.state.Complete(L, byName)
	} else if err := m.CheckLabels(n); err != nil {
		L.RaiseError("%s", err.Error())
	} else {
		byName = nil
	}
	size := 0
	for i, label := range m.Labels {
		v := L.Get(from + i)
		if byName != nil {
			v = byName.RawGetString(label)
		}
		switch _, exact := ExactInteger(v); {
		case lua.LVCanConvToString(v):
			values = append(values, sandbox.Text(v))
		case v.Type() == lua.LTBool:
			values = append(values, v.String())
		case exact:
			values = append(values, L.ToStringMeta(v).String())
		default:
			L.RaiseError("metric %s: the label %s is %s, want a string, a number or a boolean", m.Name, label, v.Type().String())
		}
		size += len(values[i])
	}
	b.state.Spend(L, stepsUpdate+size/16) // long values are hashed
	return values
}

// checkOptions raises an error if a table has other keys than the known ones.
func checkOptions(L *lua.LState, what string, t *lua.LTable, known ...string) {
	t.ForEach(func(k, _ lua.LValue) {
		if !slices.Contains(known, k.String()) {
			L.RaiseError("%s: unknown option %.40q; want %s", what, k.String(), strings.Join(known, ", "))
		}
	})
}
