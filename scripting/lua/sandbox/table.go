package sandbox

import lua "github.com/yuin/gopher-lua"

// arrayMark is the metatable of marked arrays. Scripts never see it, so all States share it.
var arrayMark = &lua.LTable{Metatable: lua.LNil}

// MarkArray marks a new table as an array, so that encoders write it as one even if it is empty.
// Scripts do not see the mark. setmetatable removes it.
func MarkArray(t *lua.LTable) { t.Metatable = arrayMark }

// IsArray reports whether a table has the mark of MarkArray.
func IsArray(t *lua.LTable) bool { return t.Metatable == lua.LValue(arrayMark) }

// Item returns t[i] without metamethods.
func Item(t *lua.LTable, i int) lua.LValue { return t.RawGetInt(i) }
