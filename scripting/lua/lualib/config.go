package lualib

import "github.com/lunemq/lunemq/conf/value"

// Config is the configuration of the libraries other than databases. Immutable.
type Config struct {
	_ struct{} `doc:"Libraries of Lua scripts"`

	KVMaxMemory     value.ByteSize `key:"script.kv_max_memory" default:"64MB" range:"64kB..64GB" reload:"restart" doc:"Maximum total memory of the tables of the kv library. An insert beyond the limit raises an error."`
	HTTPMaxResponse value.ByteSize `key:"script.http_max_response" default:"1MB" range:"1kB..1GB" reload:"restart" doc:"Maximum size of a response body that the http library reads. A larger one raises an error."`

	SQLErrors string `key:"script.sql_errors" default:"raise" vernemq:"false" risk:"a script goes on after a statement that its database has refused" when:"plugins.lua" enum:"raise,false" reload:"restart" doc:"What execute does when an SQL server rejects a statement: raise an error, which aborts the hook, or return false and the server's message. An unreachable server always raises an error."`

	BcryptPool      BcryptWorkers `key:"bcrypt.pool_size" default:"auto" reload:"restart" doc:"Number of passwords that the bcrypt library hashes concurrently. auto = half the number of CPUs."`
	BcryptRounds    int           `key:"bcrypt.default_log_rounds" default:"12" range:"4..31" reload:"restart" doc:"Cost of bcrypt.gen_salt(): the base-2 logarithm of the number of rounds."`
	BcryptMechanism string        `key:"bcrypt.mechanism" default:"port" enum:"port,nif" reload:"restart" hidden:"true" doc:"Accepted and ignored: hashing always runs in the broker process."`
	BcryptNIF       int           `key:"bcrypt.nif_pool_size" default:"4" range:"1.." reload:"restart" hidden:"true" doc:"Accepted and ignored; see bcrypt.pool_size."`
	BcryptOverflow  int           `key:"bcrypt.nif_pool_max_overflow" default:"10" range:"0.." reload:"restart" hidden:"true" doc:"Accepted and ignored; see bcrypt.pool_size."`
}

func (c *Config) kvMaxMemory() value.ByteSize { return orDefault(c.KVMaxMemory, 64<<20) }
func (c *Config) httpMaxResponse() int        { return int(orDefault(c.HTTPMaxResponse, 1<<20)) }
func (c *Config) bcryptRounds() int           { return orDefault(c.BcryptRounds, 12) }
func (c *Config) bcryptWorkers() int          { return c.BcryptPool.count() }

func orDefault[T ~int | ~int64](v, fallback T) T {
	if v == 0 {
		return fallback
	}
	return v
}
