package bridge

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/lunemq/lunemq/conf/value"
)

// webSocket is the client side of a WebSocket, as a stream of bytes. One goroutine reads; any may write.
//
// Spec: MQTT 5.0 §6; RFC 6455 §5.
type webSocket struct {
	net.Conn
	in     *bufio.Reader
	unread int64 // bytes of the current data frame

	writing sync.Mutex // held while a frame is written
}

// maxHandshake limits the server's part of the opening handshake, in bytes.
const maxHandshake = 64 << 10

// upgrade does the opening handshake. It closes nc if ctx ends first.
func upgrade(ctx context.Context, nc net.Conn, to value.Address, path string) (net.Conn, error) {
	u, err := url.ParseRequestURI(path)
	if err != nil {
		return nil, err
	}
	u.Host = to.HostPort()
	if to.Path != "" {
		u.Host = "localhost"
	}
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	limited := &io.LimitedReader{R: nc, N: maxHandshake}
	in, _, err := ws.Dialer{Protocols: []string{"mqtt"}}.Upgrade(struct {
		io.Reader
		io.Writer
	}{limited, nc}, u)
	if err != nil && limited.N == 0 {
		err = errors.New("the answer to the handshake has more than 64 kB")
	}
	limited.N = math.MaxInt64 // in continues to read from it
	if err != nil {
		return nil, cmp.Or(ctx.Err(), withoutSource(err))
	}
	if in == nil {
		in = bufio.NewReader(nc)
	}
	return &webSocket{Conn: nc, in: in}, nil
}

func (c *webSocket) Read(p []byte) (int, error) {
	for c.unread == 0 {
		if err := c.nextFrame(); err != nil {
			return 0, err
		}
	}
	n, err := c.in.Read(p[:min(int64(len(p)), c.unread)])
	c.unread -= int64(n)
	return n, err
}

// nextFrame reads the header of a data frame, or handles a control frame.
func (c *webSocket) nextFrame() error {
	h, err := ws.ReadHeader(c.in)
	switch {
	case err != nil:
		return err
	case h.Masked || h.Rsv != 0 || h.OpCode == ws.OpText || h.OpCode.IsReserved(), // [MQTT-6.0.0-1]
		h.OpCode.IsControl() && h.Length > ws.MaxControlFramePayloadSize:
		return errors.New("invalid WebSocket frame")
	case h.OpCode == ws.OpClose:
		return io.EOF
	case h.OpCode.IsData():
		c.unread = h.Length
		return nil
	}
	payload := make([]byte, h.Length)
	if _, err := io.ReadFull(c.in, payload); err != nil || h.OpCode != ws.OpPing {
		return err
	}
	// The reader must not wait for the writer, see wire. Data that is being written shows as well that the bridge is alive.
	if !c.writing.TryLock() {
		return nil
	}
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout))
	go func() {
		defer c.writing.Unlock()
		if c.writeFrame(ws.NewPongFrame(payload)) != nil {
			_ = c.Close()
		}
	}()
	return nil
}

func (c *webSocket) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if err := c.writeFrame(ws.NewBinaryFrame(p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *webSocket) writeFrame(f ws.Frame) error {
	raw, err := ws.CompileFrame(ws.MaskFrame(f))
	if err == nil {
		_, err = c.Conn.Write(raw)
	}
	return err
}
