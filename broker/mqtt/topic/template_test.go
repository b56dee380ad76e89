package topic

import "testing"

func TestExpand_ValuesKeepTheStructure(t *testing.T) {
	for _, x := range [][3]string{ // template, value, result
		{"a/${v}/#", "b", "a/b/#"}, {"a/$1/${v}", "${v}", "a/$1/${v}"},
		{"a/${v}", "#"}, {"a/${v}", "+"}, {"a/${v}", "b/c"}, {"a/${v}", ""},
		{"${v}/#", "$SYS"}, {"$share/g/${v}/#", "$SYS"}, {"${other}", "b"}, {"${v", "b"},
	} {
		if got, err := Expand(x[0], map[string]string{"v": x[1]}, nil); got != x[2] || (err == nil) != (got != "") {
			t.Errorf("%q: got %q, %v", x, got, err)
		}
	}
}
