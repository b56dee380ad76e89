// Package postgres is the sink target for PostgreSQL. It reads the columns of the table from the catalog, converts
// values to their types, and inserts a batch with one statement. A unique index on the column with the source id drops
// repeats.
//
// Read first: postgres.go, then table.go.
package postgres
