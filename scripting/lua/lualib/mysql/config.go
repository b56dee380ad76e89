package mysql

import (
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// Server is the configuration of the server and the login.
type Server struct {
	Host     string       `key:"host" default:"localhost" reload:"live" doc:"Host of the database."`
	Port     int          `key:"port" default:"3306" range:"1..65535" reload:"live" doc:"Port of the database."`
	User     string       `key:"user" default:"root" reload:"live" doc:"User name for the database."`
	Password value.Secret `key:"password" reload:"live" doc:"Password of that user. There is no default; VerneMQ's default is the word password."`
	Database string       `key:"database" default:"vernemq_db" reload:"live" doc:"Name of the database."`
	PoolSize int          `key:"pool_size" default:"5" range:"1..10000" reload:"live" doc:"Maximum number of connections in a pool."`
	SSL      bool         `key:"ssl" default:"off" reload:"live" doc:"Use TLS."`
	lualib.TLS
}

// Config is the configuration of the library mysql. Immutable.
type Config struct {
	_ struct{} `doc:"MySQL for Lua scripts"`

	Server     Server `key:"script.mysql"`
	HashMethod string `key:"script.mysql.password_hash_method" default:"password" enum:"password,md5,sha1,sha256" reload:"live" doc:"Function of the database that hashes passwords. MySQL 8 and later lack password; since 9.6, md5 and sha1 need the component classic_hashing. MariaDB has all four."`
}

// Config2 is the configuration of the library mysql2. Immutable.
type Config2 struct {
	_ struct{} `doc:"MySQL for Lua scripts, second library"`

	Server     Server `key:"script.mysql2"`
	HashMethod string `key:"script.mysql2.password_hash_method" default:"sha256" enum:"password,md5,sha1,sha256" reload:"live" doc:"Function of the database that hashes passwords. MySQL 8 and later lack password; since 9.6, md5 and sha1 need the component classic_hashing. MariaDB has all four."`
}
