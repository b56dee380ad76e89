package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/gosnmp/gosnmp"
)

// udpSender is the sender over UDP.
type udpSender struct {
	spec   targetSpec
	engine *Engine
	now    func() time.Time
	codec  *gosnmp.GoSNMP
	opened time.Time // when the name was last resolved; valid while g is set
}

// resolveAfter is how long traps go to the address that a name had: no failure shows that it has changed.
const resolveAfter = time.Minute

// send implements sender. After a failure it starts over: the name is
// resolved again, and the engine of a receiver of informs discovered again.
func (s *udpSender) send(ctx context.Context, e *event, timeout time.Duration) error {
	named := !s.spec.inform && net.ParseIP(s.spec.host) == nil
	if s.codec == nil || named && s.now().Sub(s.opened) > resolveAfter {
		g, err := s.connect(ctx, timeout)
		switch {
		case err == nil:
			s.close()
			s.codec = g
		case s.codec == nil:
			return err
		} // else the last known address is better than none
		s.opened = s.now()
	}
	s.codec.Context, s.codec.Timeout = ctx, timeout
	conn := s.codec.Conn
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if params, ok := s.codec.SecurityParameters.(*gosnmp.UsmSecurityParameters); ok && !s.spec.inform {
		boots, seconds := s.engine.At(s.now())
		params.AuthoritativeEngineBoots, params.AuthoritativeEngineTime = uint32(boots), uint32(seconds)
	}
	// sysUpTime first and of this type: gosnmp would put the time of day there.
	vars := []gosnmp.SnmpPDU{VarBind{sysUpTime, TimeTicks(e.upTime)}.wire(),
		VarBind{snmpTrapOID, ObjectIdentifier(e.OID)}.wire()}
	if e.Number != nil {
		vars = append(vars, VarBind{e.Number, Gauge32(e.number)}.wire())
	}
	for _, b := range e.Objects {
		vars = append(vars, b.wire())
	}
	answer, err := s.codec.SendTrap(gosnmp.SnmpTrap{Variables: vars, IsInform: s.spec.inform})
	if err == nil && s.spec.inform && (answer.PDUType != gosnmp.GetResponse || answer.Error != gosnmp.NoError) {
		err = errors.New("snmp: the receiver refused the inform")
	}
	if err == nil && !s.spec.inform {
		err = s.refusal()
	}
	if errors.Is(err, gosnmp.ErrMaxRetriesExceeded) {
		err = fmt.Errorf("snmp: no acknowledgement within %v", timeout)
	}
	if err != nil {
		s.close()
	}
	return err
}

// refusalWait is how long a trap waits for the ICMP message of a host where no program listens, or of a
// firewall. A later one is found with the next trap.
const refusalWait = 50 * time.Millisecond

// refusal returns the error that the last trap has caused, nil if there is none.
func (s *udpSender) refusal() error {
	_ = s.codec.Conn.SetReadDeadline(time.Now().Add(refusalWait))
	_, err := s.codec.Conn.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// connect returns a session with the receiver, from an address of the agent if there is a route from it, since
// managers know the broker by that address. For a v3 trap the engine is this one, for an inform the receiver's,
// which gosnmp asks for.
//
// Spec: RFC 3414 §1.5.1 (who is authoritative).
func (s *udpSender) connect(ctx context.Context, timeout time.Duration) (*gosnmp.GoSNMP, error) {
	g := &gosnmp.GoSNMP{Target: s.spec.host, Port: s.spec.port, Version: gosnmp.Version2c,
		Community: s.spec.community, Timeout: timeout, Context: ctx}
	if s.spec.user != "" {
		params := usmParams(s.spec.user, s.spec.credentials)
		g.Version, g.SecurityModel, g.MsgFlags, g.SecurityParameters = gosnmp.Version3,
			gosnmp.UserSecurityModel, s.spec.level.flags(), params
		if !s.spec.inform {
			params.AuthoritativeEngineID, g.ContextEngineID = s.engine.ID(), s.engine.ID()
		}
	}
	var err error
	for _, source := range append(strings.Fields(s.spec.sources), "") {
		g.LocalAddr = source
		if source != "" {
			g.LocalAddr = net.JoinHostPort(source, "0")
		}
		g.Transport = "udp" // Connect narrows it to the family of LocalAddr
		if err = g.Connect(); err == nil {
			return g, nil
		}
	}
	return nil, fmt.Errorf("snmp: %w", err)
}

// close implements sender.
func (s *udpSender) close() {
	if s.codec != nil {
		_ = s.codec.Close()
		s.codec = nil
	}
}
