package mongodb

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	mongooptions "go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// Config is the configuration of the library mongodb. Immutable.
type Config struct {
	_ struct{} `doc:"MongoDB for Lua scripts"`

	Server Server `key:"script.mongodb"`
}

// Server is the configuration of the servers and the login.
type Server struct {
	Host           string       `key:"host" default:"localhost" reload:"live" doc:"Host of the server, or a comma-separated list of hosts, each with an optional port."`
	Port           int          `key:"port" default:"27017" range:"1..65535" reload:"live" doc:"Port of hosts without one."`
	SRV            string       `key:"srv" default:"" reload:"live" doc:"Domain with the SRV records of the servers, instead of host."`
	Login          string       `key:"login" default:"" reload:"live" doc:"User name for MongoDB; empty = none."`
	Password       value.Secret `key:"password" reload:"live" doc:"Password of that user."`
	AuthSource     string       `key:"auth_source" default:"admin" reload:"live" doc:"Database in which the user is defined."`
	Database       string       `key:"database" default:"" reload:"live" doc:"Name of the database."`
	PoolSize       int          `key:"pool_size" default:"5" range:"1..10000" reload:"live" doc:"Maximum number of connections in a pool."`
	WMode          string       `key:"w_mode" default:"safe" enum:"safe,unsafe" reload:"live" doc:"Whether writes are confirmed by the server."`
	ReadPreference string       `key:"read_preference" default:"primaryPreferred" enum:"primary,primaryPreferred,secondary,secondaryPreferred,nearest" reload:"live" doc:"Which members of a replica set are read from."`
	SSL            bool         `key:"ssl" default:"off" reload:"live" doc:"Use TLS."`
	SNI            string       `key:"ssl.sni" default:"" reload:"live" doc:"TLS server name (SNI). If empty, the host is used."`
	lualib.TLS
}

type options struct {
	host, srv, login, password, authSource, database, wMode, readPreference string
	port, size                                                              int
	ssl                                                                     bool
	sni                                                                     string
	tls                                                                     lualib.TLS
}

// Time limits for servers that do not answer.
const (
	selectTimeout  = 2 * time.Second
	connectTimeout = 5 * time.Second
)

// open returns a client. It connects in the background.
func open(o options) (client, error) {
	if o.database == "" {
		return client{}, errors.New("database is missing; see script.mongodb.database")
	}
	c := mongooptions.Client()
	if o.srv != "" {
		c.ApplyURI("mongodb+srv://" + o.srv + "/")
	} else {
		var hosts []string
		for h := range strings.SplitSeq(o.host, ",") {
			if _, _, err := net.SplitHostPort(h); err != nil {
				h = net.JoinHostPort(strings.TrimSpace(h), strconv.Itoa(o.port))
			}
			hosts = append(hosts, h)
		}
		c.SetHosts(hosts)
	}
	if o.login != "" {
		c.SetAuth(mongooptions.Credential{Username: o.login, Password: o.password, AuthSource: o.authSource,
			PasswordSet: true})
	}
	if o.ssl {
		t, err := o.tls.Config(o.sni)
		if err != nil {
			return client{}, err
		}
		c.SetTLSConfig(t)
	}
	mode, err := readpref.ModeFromString(o.readPreference)
	if err != nil {
		return client{}, fmt.Errorf("read_preference: %w", err)
	}
	pref, err := readpref.New(mode)
	if err != nil {
		return client{}, err
	}
	w := writeconcern.Unacknowledged()
	if o.wMode == "safe" {
		w = writeconcern.W1()
	}
	c.SetReadPreference(pref).SetWriteConcern(w).SetMaxPoolSize(uint64(o.size)).SetAppName("lunemq").SetRetryWrites(false).
		SetServerSelectionTimeout(selectTimeout).SetConnectTimeout(connectTimeout).SetDialer(new(lualib.Dialers)).SetMonitor(replySizes)
	m, err := mongo.Connect(c)
	if err != nil {
		return client{}, err
	}
	return client{m, m.Database(o.database)}, nil
}
