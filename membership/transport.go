package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// transport carries memberlist's packets over UDP and its streams over TCP, on the same port. It replaces
// memberlist's own transport, which starts goroutines as soon as it opens its sockets, cannot cancel a dial,
// and binds all interfaces when given a host name.
type transport struct {
	log       hclog.Logger
	network   socket.Network
	tcp       net.Listener
	udp       socket.PacketConn
	advertise netip.AddrPort
	gate      gate
	keys      *Keyring
	cut       func() bool                         // Config.Cut; may be nil
	lose      func(addr string, packet bool) bool // set only in tests
	inspector *inspector
	contacts  contacts
	callers   socket.ConnLimit // limits incoming connections
	buffers   *budget.Budget   // limits the memory for messages received on streams

	packets chan *memberlist.Packet
	streams chan net.Conn
	ctx     context.Context // canceled by hangUp to abort dials and outgoing streams
	hangUp  context.CancelFunc
	closed  chan struct{}
	once    sync.Once
	running sync.WaitGroup
}

// gate holds the callbacks through which the transport filters traffic and reports events to the pool. They are
// called concurrently.
type gate struct {
	own      func() stamp                              // returns this node's header, without the key fingerprint
	answered func(addr string, said stamp)             // reports the header that a dialed node answered with
	asked    func(boot uint64)                         // reports a node without a cluster that uses this one as a seed
	wrongKey func(addr string, dialed bool)            // reports a node with a different gossip key
	refused  func(cluster, addr string, dialed bool)   // reports a node of another cluster
	drop     func(addr string, dialed bool, why error) // reports a dropped message
	heard    func(name string)                         // reports a response from a node that was dialed by name
	received func(boot uint64, now time.Time)          // reports a UDP packet from a node of this cluster
	goodbye  func(name string)                         // reports that a node has announced its shutdown

	offersItself func() bool // see Pool.offersItself

	incompatible func(addr string, dialed bool, protocol int) // reports a node with another gossip protocol

	called    func(cluster string, message callMessage) (reply callMessage) // handles a call from any cluster; see call.go
	overheard func(theirs *stamp, body []byte)                              // reports any other message from any cluster
}

// checkCluster reports a received header to the pool, and returns ErrForeign unless the sender is in this
// node's cluster.
func (g *gate) checkCluster(theirs *stamp, addr string, dialed bool) error {
	ours := g.own()
	switch {
	case dialed:
		g.answered(addr, *theirs)
	case theirs.asks:
		g.asked(theirs.boot)
	}
	if SameCluster(theirs.cluster, ours.cluster) {
		return nil
	}
	if theirs.cluster != "" && (ours.cluster != "" || !dialed) {
		g.refused(theirs.cluster, addr, dialed)
	}
	return fmt.Errorf("%s belongs to cluster %q, this node to %q: %w", addr, theirs.cluster, ours.cluster, ErrForeign)
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// listen opens the sockets that cfg names. Nothing is read from them before
// start.
func listen(cfg *Config, log hclog.Logger, gate gate) (*transport, error) {
	host, service, err := net.SplitHostPort(cfg.Listen)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("bad port %q", service)
	}
	network := socket.NetworkOf(cfg)
	bound := netip.IPv4Unspecified()
	if host != "" {
		if bound, err = resolveOne(network, host); err != nil {
			return nil, err
		}
	}
	t := &transport{
		log:     log,
		network: network,
		gate:    gate,
		keys:    cfg.Keys,
		cut:     cfg.Cut,
		lose:    cfg.lose,
		buffers: budget.New(maxHeld),
		packets: make(chan *memberlist.Packet),
		streams: make(chan net.Conn),
		closed:  make(chan struct{}),

		inspector: newInspector(gate.goodbye),
	}
	t.ctx, t.hangUp = context.WithCancel(context.Background())
	t.tcp, t.udp, err = network.Bind(netip.AddrPortFrom(bound, uint16(port)))
	if err != nil {
		return nil, err
	}
	actual := t.tcp.Addr().(*net.TCPAddr).AddrPort().Port()
	ip, err := advertised(network, cfg.Advertise, bound)
	if err != nil {
		return nil, errors.Join(err, t.tcp.Close(), t.udp.Close())
	}
	t.advertise = netip.AddrPortFrom(ip, cmp.Or(cfg.AdvertisePort, actual))
	return t, nil
}

// advertised returns the IP address to announce to other nodes.
func advertised(network socket.Network, host string, bound netip.Addr) (netip.Addr, error) {
	if host != "" {
		return resolveOne(network, host)
	}
	if !bound.IsUnspecified() {
		return bound, nil
	}
	text, err := sockaddr.GetPrivateIP()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("find a private IP to advertise: %w", err)
	}
	if text == "" {
		return netip.Addr{}, errors.New("no private IP address found: set the advertise address")
	}
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("private IP: %w", err)
	}
	return ip, nil
}

// resolveOne resolves host to a single IP address, preferring IPv4.
func resolveOne(network socket.Network, host string) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	ips, err := network.Lookup(ctx, host)
	if err != nil {
		return netip.Addr{}, err
	}
	if len(ips) == 0 {
		return netip.Addr{}, fmt.Errorf("%s has no address", host)
	}
	for _, ip := range ips {
		if ip.Unmap().Is4() {
			return ip.Unmap(), nil
		}
	}
	return ips[0], nil
}

// start launches the goroutines that receive streams and packets.
func (t *transport) start() {
	t.running.Go(t.accept)
	t.running.Go(t.receive)
}

// accept passes incoming connections to memberlist until the listener is closed.
func (t *transport) accept() {
	backoff := sleep.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	failures := 0
	var said logthrottle.Throttle
	for {
		conn, err := t.tcp.Accept()
		if err != nil {
			// The error may be temporary, such as running out of file descriptors.
			select {
			case <-t.closed:
				return
			case <-time.After(backoff.Delay(failures)):
			}
			failures++
			if said.Allow("") {
				t.log.Warn("cannot accept gossip connections; retrying", "error", err)
			}
			continue
		}
		failures = 0
		if t.isCut() {
			_ = conn.Close()
			continue
		}
		for _, other := range t.callers.Enter(conn, maxStreams) {
			t.gate.drop(other.RemoteAddr().String(), false, errBusy)
		}
		s := &stream{Conn: conn, t: t, addr: conn.RemoteAddr().String()}
		select {
		case t.streams <- s:
		case <-t.closed:
			_ = s.Close() // The transport is shutting down.
			return
		}
	}
}

// receive passes valid UDP packets to memberlist until the socket is closed.
func (t *transport) receive() {
	buf := make([]byte, stampHead+MaxCluster+maxPacket+1) // Longer packets are truncated, and then rejected.
	for {
		n, from, err := t.udp.ReadFromUDPAddrPort(buf)
		now := time.Now()
		select {
		case <-t.closed:
			return
		default:
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			t.log.Debug("receive", "error", err)
			continue
		}
		if t.isCut() {
			continue
		}
		theirs, sealed, err := cutStamp(buf[:n])
		if err != nil || len(sealed) == 0 {
			t.log.Debug("packet dropped", "from", from, "error", err)
			continue
		}
		body := t.admit(&theirs, sealed, from.String())
		if body == nil {
			continue
		}
		t.gate.received(theirs.boot, now)
		packet := &memberlist.Packet{
			Buf:       append([]byte(nil), body...), // Copied because memberlist retains it.
			From:      net.UDPAddrFromAddrPort(from),
			Timestamp: now,
		}
		select {
		case t.packets <- packet:
		case <-t.closed:
			return
		}
	}
}

// admit decrypts and validates a packet. It returns the payload, or nil if memberlist should not receive it.
func (t *transport) admit(theirs *stamp, sealed []byte, from string) []byte {
	key := t.keys.find(theirs.key)
	if key == nil {
		t.gate.wrongKey(from, false)
		return nil
	}
	if len(sealed) > maxPacket {
		t.gate.drop(from, false, fmt.Errorf("a packet of more than %d bytes: %w", maxPacket, errMalformed))
		return nil
	}
	body, err := key.open(sealed, theirs)
	if err != nil {
		t.gate.drop(from, false, err)
		return nil
	}
	if message, isCall := decodeCall(body); isCall {
		t.gate.called(theirs.cluster, message)
		return nil
	}
	t.gate.overheard(theirs, body)
	if t.gate.checkCluster(theirs, from, false) != nil {
		return nil // checkCluster has logged the rejection.
	}
	if err := t.inspector.packet(body); err != nil {
		t.gate.drop(from, false, err)
		return nil
	}
	return body
}

// Shutdown implements memberlist.Transport. It closes the sockets, and waits for the receiving goroutines to
// exit. It may be called more than once.
func (t *transport) Shutdown() error {
	t.once.Do(func() {
		t.hangUp()
		close(t.closed)
		_ = t.tcp.Close() // Errors do not matter, because unread data is discarded anyway.
		_ = t.udp.Close()
	})
	t.running.Wait()
	return nil
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.Addr().AsSlice(), int(t.advertise.Port()), nil
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(body []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	if t.loses(addr, true) {
		return time.Now(), nil
	}
	own := t.gate.own()
	key := &t.keys.all()[0]
	own.key = key.mark
	packet := own.append(make([]byte, 0, stampHead+MaxCluster+len(body)+sealOverhead))
	_, err = t.udp.WriteToUDPAddrPort(key.seal(packet, body, &own), to)
	return time.Now(), err
}

// beacon sends a packet that memberlist ignores: a negative acknowledgement without fields. If the
// connection that follows fails, the receiver still learns that this node is running.
func (t *transport) beacon(addr string) {
	_, _ = t.WriteTo([]byte{nackMsg, emptyMap}, addr) // the connection reports any failure
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(body []byte, addr memberlist.Address) (time.Time, error) {
	return t.WriteTo(body, addr.Addr)
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// isCut reports whether Config.Cut currently simulates a network partition.
func (t *transport) isCut() bool { return t.cut != nil && t.cut() }

// loses reports whether fault injection drops a packet or connection to addr.
func (t *transport) loses(addr string, packet bool) bool {
	return t.isCut() || (t.lose != nil && t.lose(addr, packet))
}

// dial opens a connection, unless the timeout passes or the transport hangs up first.
func (t *transport) dial(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	return t.network.Dial(ctx, addr)
}

// errLost is the error for a dial that fault injection has dropped.
var errLost = errors.New("connection lost")

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.loses(to.Addr, false) {
		t.contacts.set(to.Addr, contact{outcome: netdiag.Unreachable})
		return nil, errLost
	}
	conn, err := t.dial(to.Addr, timeout)
	if err != nil {
		t.contacts.set(to.Addr, contact{outcome: netdiag.OfDial(err)})
		return nil, err
	}
	stop := context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	return &stream{Conn: conn, t: t, addr: to.Addr, name: to.Name, stop: stop}, nil
}
