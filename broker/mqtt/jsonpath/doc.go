// Package jsonpath reads one value of a JSON payload by its path, without building the rest.
//
// A path is a list of member names and array indexes, such as site.id or readings[0].value. The whole
// document is validated in the same pass, so a lookup accepts the same documents as a full decoder.
//
// Source: RFC 8259. Read first: path.go.
package jsonpath
