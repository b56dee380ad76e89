package listener

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/pires/go-proxyproto"
)

// Proxy configures the PROXY header, in which a proxy names the client. If clients can reach such a
// listener directly, they can claim any address and user name.
type Proxy struct {
	Header  bool `key:"proxy_protocol" default:"off" reload:"live" doc:"Require a PROXY protocol header, version 1 or 2, on each connection and take the client address from it. Make sure that only the proxy can reach this listener."`
	UseName bool `key:"proxy_protocol_use_cn_as_username" default:"on" reload:"live" doc:"Use the common name in the PROXY header, from the certificate that the proxy verified, as the user name instead of the one in CONNECT. Plugins still authenticate the client. Has no effect on HTTP listeners."`

	ownName bool // see Own
}

// Bounds of a header's length in bytes.
const (
	minV1 = len("PROXY UNKNOWN\r\n")
	maxV1 = 107
	fixV2 = 16   // length of a version 2 header without addresses and TLVs
	maxV2 = 4096 // limit for the addresses and TLVs of version 2
)

var (
	errNoHeader  = errors.New("no PROXY header (proxy_protocol = on requires one)")
	errLongProxy = errors.New("the PROXY header is too long")
)

// readProxyHeader takes the client's address and name from a PROXY header. The proxy keeps its own
// address if the command is LOCAL or the family is UNKNOWN, as in health checks.
//
// Spec: the PROXY protocol, versions 1 and 2 (haproxy.org, proxy-protocol.txt)
// §2.
func (e *handshake) readProxyHeader(o Proxy) error {
	h, err := readHeader(e.conn)
	if err != nil {
		return fmt.Errorf("proxy protocol: %w", err)
	}
	if h.Command.IsLocal() {
		return nil
	}
	if from, _, ok := h.TCPAddrs(); ok {
		if limit := e.setRemote(addrPort(from)); limit != Admitted {
			return limit
		}
	}
	if o.UseName {
		if e.peer.Identity, err = commonName(h); err != nil {
			return fmt.Errorf("proxy protocol: %w", err)
		}
		e.peer.Unbound = unbound(optionProxyName, o.ownName || e.peer.Identity == "")
	}
	return nil
}

// commonName returns the common name of the client's certificate, or "" if the proxy sent none or
// has not verified it. The TLS version, which the protocol demands, may be missing. The value
// begins with:
//
//	client  1 byte   flags of the client's connection
//	verify  4 bytes  0 = the certificate is valid
//
// Spec: proxy-protocol.txt §2.2.6.
func commonName(h *proxyproto.Header) (string, error) {
	const fixed = 5
	values, err := h.TLVs()
	for _, v := range values {
		if v.Type != proxyproto.PP2_TYPE_SSL {
			continue
		}
		if len(v.Value) < fixed {
			return "", proxyproto.ErrMalformedTLV
		}
		if binary.BigEndian.Uint32(v.Value[1:]) != 0 {
			return "", nil
		}
		inner, err := proxyproto.SplitTLVs(v.Value[fixed:])
		for _, i := range inner {
			if i.Type == proxyproto.PP2_SUBTYPE_SSL_CN {
				if len(i.Value) == 0 || !utf8.Valid(i.Value) {
					return "", proxyproto.ErrMalformedTLV
				}
				return string(i.Value), err
			}
		}
		return "", err
	}
	return "", err
}

// readHeader reads a PROXY header and no byte beyond it. It fails at the first byte that cannot
// belong to a header.
func readHeader(r io.Reader) (*proxyproto.Header, error) {
	b := make([]byte, 0, maxV1)
	for len(b) < minV1 {
		n, err := r.Read(b[len(b):minV1])
		b = b[:len(b)+n]
		switch {
		case len(b) == 0 && hungUp(err):
			return nil, ErrHealthCheck
		case !begins(b, proxyproto.SIGV1) && !begins(b, proxyproto.SIGV2):
			return nil, errNoHeader
		case err == io.EOF:
			return nil, fmt.Errorf("%w: %w", errNoHeader, err)
		case err != nil:
			return nil, err
		}
	}
	read := func(n int) error {
		at := len(b)
		b = append(b, make([]byte, n)...)
		_, err := io.ReadFull(r, b[at:])
		return err
	}
	if begins(b, proxyproto.SIGV1) {
		for !bytes.HasSuffix(b, []byte{'\n'}) {
			if len(b) == maxV1 {
				return nil, errLongProxy
			}
			if err := read(1); err != nil {
				return nil, err
			}
		}
	} else {
		if err := read(fixV2 - len(b)); err != nil {
			return nil, err
		}
		n := int(binary.BigEndian.Uint16(b[fixV2-2:]))
		if n > maxV2 {
			return nil, errLongProxy
		}
		if err := read(n); err != nil {
			return nil, err
		}
	}
	return proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(b), len(b)))
}

// begins reports whether b begins with signature or could be the start of it.
func begins(b, signature []byte) bool {
	n := min(len(b), len(signature))
	return bytes.Equal(b[:n], signature[:n])
}
