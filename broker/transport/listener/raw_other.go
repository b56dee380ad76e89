//go:build !linux

package listener

import (
	"errors"
	"net"
)

// rawListener exists on Linux only.
type rawListener struct{ net.Listener }

func listenRaw(l net.Listener) net.Listener { return l }

func (r *rawListener) accept() (int, Peer, error) { return -1, Peer{}, errors.ErrUnsupported }

func (b Buffers) set(int) {}

func closeSocket(int) {}

func duplicate(uintptr) (int, error) { return -1, errors.ErrUnsupported }
