package goroutine

import (
	"net"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// HungUp implements engine.Conn. A connection that is no socket may have that method itself.
func (c *conn) HungUp() bool {
	if own, has := innermost(c.nc).(interface{ HungUp() bool }); has {
		return own.HungUp()
	}
	return c.socketHungUp()
}

// innermost returns the connection below TLS and other layers.
func innermost(nc engine.NetConn) any {
	var c any = nc
	for {
		around, is := c.(interface{ NetConn() net.Conn })
		if !is {
			return c
		}
		c = around.NetConn()
	}
}
