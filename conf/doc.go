// Package conf reads the configuration sources, fills Config structs, and reports all errors
// together.
//
// It reads VerneMQ's or Mosquitto's file format, the environment, DATA_DIR/runtime.conf and --set. Later sources
// override earlier ones. The package does not know what a setting means; the package with the struct
// does. Of this project it imports only its own subpackages. Package broker passes it the structs of the
// core and the plugins:
//
//	schema, err := conf.New(&session.Config{}, &listener.Config{}) // reads tags only
//	res, err := schema.Load(conf.Sources{File: path, Env: os.Environ(), Set: flags})
//	conf.Report(os.Stderr, res.Problems)   // FILE:LINE: error: unknown setting "x"; did you mean "y"?
//	if res.Failed() { return res.Err() }
//	cfg := conf.Section[session.Config](res) // *session.Config, filled
//	res.Values()                           // every setting: value, origin, default, doc, reload
//	res.Get("vmq_acl.acl_file")            // one of them, by any spelling
//	next, changes, err := res.Set("max_inflight_messages=5") // run time; err if invalid
//	conf.Persist(filepath.Join(dataDir, conf.RuntimeFile), "max_inflight_messages=5")
//	again, err := schema.Load(res.Sources()); conf.Changes(res, again)   // reload
//	schema.Settings()                      // all patterns, for the manual page
//	conf.WriteExample(w, sections...)      // the source of the settings reference
//
// # Tags
//
// A field with a key tag has a value. In a struct field with a key tag, that key is the prefix of
// the keys inside. A struct field without one only groups fields. Types: bool (on/off), string,
// integers, time.Duration (with unit), types with UnmarshalText, and slices of these (written a,b
// or [a,b]).
//
//	key:"max_inflight_messages"   relative to the structs around it
//	alias:"a,b"                   other spellings, whole (within a table: after NAME)
//	default:"20"                  in written form; missing = the zero value
//	vernemq:"infinity"            the default with compatibility = vernemq, if it differs
//	mosquitto:"20"                the default with compatibility = mosquitto, if it differs
//	risk:"..."                    danger of these two defaults, for a warning
//	when:"plugins.lua"            switches, by whole key or its last words, one of which must be on for the risk
//	unit:"s"                      ms, s, min, h or d; a value may have a unit of its own (5min)
//	range:"0..65535"              either end may be missing; in written form
//	enum:"fifo,lifo"              all valid values, or all valid items of a list
//	words:"infinity=0"            words with the value that they stand for
//	reload:"live"                 live, new sessions or restart; applies to inner fields too
//	doc:"..."                     description; required. On a field _ : the section's title
//	hidden:"true"                 valid, but not in the example file
//	sep:";"                       separator of a list, instead of a comma
//	port:"1883"                   default port of addresses; applies to inner fields too
//	protects:"graphite_"          of a secret or URL: further prefixes of settings that decide where it is sent;
//	                              none = it is never sent. See Result.ProtectedBy
//	path:"true"                   names a file, although the key does not end in file, dir or socket; see Result.LocalOnly
//	login:"true"                  of a secret: an in-process client logs in with it, so auth_on_register sees it
//	native:"true"                 values (or a table's names) are plugin names: vmq_acl is acl
//
// # Tables
//
// A map with string keys holds wildcard keys: Listeners map[string]Listener
// with key:"listener.tcp.NAME". Fields of Listener have keys relative to
// listener.tcp.NAME; the one with key:"" is the bare key, listener.tcp.NAME
// itself. If that has no default an entry exists only when a line gives it,
// and options without it are errors, those of listeners warnings. A map of scalars
// has only bare keys.
//
//	inherit:"true"                listener.tcp.OPTION and listener.OPTION are used for
//	                              listeners without that option; names may not be options
//	names:"acl,passwd"            the only names; other keys are left to the rules
//	default:"acl=on,passwd=on"    entries that exist without a line
//	alias:"listener.vmq.NAME"     other spelling of the whole pattern
//	example:"default=127.0.0.1:1883"  entry shown in the example file
//
// # Classes
//
// A VerneMQ setting that no struct declares is classified by the
// rules in rules_table.go: ignored (a warning) or refused (an error). A declared setting
// works, even if a rule matches it. All other settings are unknown.
//
// Spec: no standard; the file format and the names of settings are VerneMQ's.
// Read first: load.go.
package conf
