// Package sqltable maps records to the columns of SQL tables, for the drivers postgres and mysql. It refuses each value
// that the server would round, cut or reinterpret without an error.
//
// Read first: table.go, then column.go.
package sqltable
