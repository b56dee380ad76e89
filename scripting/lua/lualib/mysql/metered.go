package mysql

import (
	"context"
	"database/sql/driver"
	"net"

	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// connector opens connections that call lualib.Meter for each statement. Package sql does not tell which connection a statement gets.
type connector struct{ driver.Connector }

type socketKey struct{}

// dial returns the function with which the driver of a connector must connect.
func dial(d *lualib.Dialer) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := d.DialMetered(ctx, network, addr)
		*ctx.Value(socketKey{}).(*net.Conn) = c
		return c, err
	}
}

// Connect implements driver.Connector.
func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn := new(meteredConn)
	opened, err := c.Connector.Connect(context.WithValue(ctx, socketKey{}, &conn.socket))
	if err != nil {
		return nil, err
	}
	conn.driverConn = opened.(driverConn)
	return conn, nil
}

// driverConn is what package sql uses of the driver's connections.
type driverConn interface {
	driver.Conn
	driver.ConnPrepareContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.SessionResetter
	driver.Validator
}

type meteredConn struct {
	driverConn
	socket net.Conn
}

// QueryContext implements driver.QueryerContext. Package sql calls it first for a statement that it then prepares, too.
func (c *meteredConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	lualib.Meter(ctx, c.socket)
	return c.driverConn.QueryContext(ctx, query, args)
}
