package redis

import "github.com/lunemq/lunemq/conf/value"

// Config is the configuration of the library redis. Immutable.
type Config struct {
	_ struct{} `doc:"Redis for Lua scripts"`

	Host     string       `key:"script.redis.host" default:"localhost" reload:"live" doc:"Host of the server."`
	Port     int          `key:"script.redis.port" default:"6379" range:"1..65535" reload:"live" doc:"Port of the server."`
	User     string       `key:"script.redis.user" default:"" reload:"live" doc:"User name for Redis; empty = the default user."`
	Password value.Secret `key:"script.redis.password" reload:"live" doc:"Password for Redis; empty = none."`
	Database int          `key:"script.redis.database" default:"0" range:"0..1000000" reload:"live" doc:"Number of the database."`
	PoolSize int          `key:"script.redis.pool_size" default:"5" range:"1..10000" reload:"live" doc:"Maximum number of connections in a pool."`
	Split    bool         `key:"script.redis.split_commands" default:"off" vernemq:"on" reload:"live" doc:"Accept Redis commands that a script builds with .., string.format or table.concat. They are split only at the spaces that are in the source of the script, so data cannot add arguments. off: such a command can have one argument."`
}
