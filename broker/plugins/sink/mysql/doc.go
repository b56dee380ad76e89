// Package mysql is the sink target for MySQL and MariaDB. Each batch is one transaction in strict mode, which reads the
// definitions of its tables and inserts the rows. A unique index on the column with the source id drops repeats.
//
// Read first: mysql.go, then table.go.
package mysql
