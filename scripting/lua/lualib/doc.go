// Package lualib provides the libraries for hook scripts: json, cbor, msgpack, protobuf, sparkplug, jsonschema, http,
// kv, log, bcrypt, crypto, obf, auth_cache, metrics, alarm, timer, vmq_api (also as lunemq) and the databases.
// Names and arguments are those of
// VerneMQ's Lua plugin.
//
// Modules is the list of all libraries, with their functions and parameters. Arguments are checked
// against it before a function runs. It also tells which libraries may wait. Each library has a
// file in this package. Each database driver has a package below it, and Host passes it to Open.
//
// Values from scripts are copied, so no Lua value is used after its call or in another state. No
// other lock is taken while a lock of this package is held, and no Lua function is called, because
// that may raise an error.
//
// Read first: module.go.
package lualib
