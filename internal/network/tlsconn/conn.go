package tlsconn

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// conn is a TLS connection. If TLS is optional, an accepted connection may turn out to be plaintext.
//
// It must not expose the handshake methods of tls.Conn. From Go 1.27, net/http calls them, and
// would consume the first byte before begin has seen it.
type conn struct {
	net.Conn // It is the same connection as the field secure.
	secure   *tls.Conn
	under    *peeked
	accepted *TLS        // nil once the protocol has been detected; used only by the reader
	plain    atomic.Bool // whether the connection is plaintext
}

// ConnectionState returns the state of TLS. An accepted connection has none before its first Read.
func (c *conn) ConnectionState() tls.ConnectionState { return c.secure.ConnectionState() }

// NetConn returns the connection below TLS.
func (c *conn) NetConn() net.Conn { return c.under }

// peeked is a TCP connection that replays the byte consumed for protocol detection, and limits the size of the
// handshake.
type peeked struct {
	net.Conn
	first  []byte
	taken  int    // bytes received since TLS last returned application data
	advice string // for the log if the handshake fails; may be empty
}

// maxHandshake limits the bytes that a peer may send without any application data. crypto/tls alone would buffer
// up to 256 KiB for an unauthenticated peer. A certificate takes about 1 KiB, plus 1 KiB per hundred addresses.
const maxHandshake = 32 << 10

var errHandshake = fmt.Errorf("the TLS handshake exceeds %d bytes; use a shorter certificate chain or fewer host names", maxHandshake)

// Read returns the peeked byte first, and then reads from the connection.
func (p *peeked) Read(b []byte) (int, error) {
	if len(p.first) > 0 {
		n := copy(b, p.first)
		p.first = p.first[n:]
		return n, nil
	}
	if p.taken > maxHandshake {
		return 0, errHandshake
	}
	n, err := p.Conn.Read(b)
	p.taken += n
	return n, err
}

// NetConn returns the TCP connection.
func (p *peeked) NetConn() net.Conn { return p.Conn }

// Read implements net.Conn. On an accepted connection, the first call performs the handshake.
func (c *conn) Read(b []byte) (int, error) {
	if c.accepted != nil {
		if err := c.begin(); err != nil {
			return 0, err
		}
	}
	from := c.Conn
	if c.plain.Load() {
		from = c.under
	}
	n, err := from.Read(b)
	if n > 0 {
		c.under.taken = 0
	}
	return n, err
}

// recordHandshake is the first byte of a TLS connection (RFC 8446, section 5.1). No HTTP request starts with it.
const recordHandshake = 22

// begin detects from the first byte whether the peer uses TLS, and if so performs the handshake. It may be called
// again if reading that byte times out. Later failures are logged and returned as io.EOF, because the caller
// could not send an error response.
func (c *conn) begin() error {
	var first [1]byte
	if _, err := io.ReadFull(c.under.Conn, first[:]); err != nil {
		return err
	}
	t := c.accepted
	c.under.first = first[:]
	c.accepted = nil
	var err error
	switch {
	case first[0] == recordHandshake:
		err = c.secure.Handshake()
	case t.cfg.Optional:
		c.plain.Store(true)
	default:
		err = c.refuse(first[0])
	}
	if err == nil {
		return nil
	}
	if host := socket.Host(c).String(); t.logged.Allow(host) {
		fields := []any{"from", host, "to", c.LocalAddr().String(), "error", err}
		if c.under.advice != "" {
			fields = append(fields, "advice", c.under.advice)
		}
		t.cfg.Logger.Warn("refused a connection", fields...)
	}
	return io.EOF
}

// needsTLS is the response to a plaintext HTTP request. A node that receives it logs its first line.
const needsTLS = "HTTP/1.1 400 This port requires TLS\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n" +
	"This port requires TLS: use https://, or pass --tls-ca to the thunderdb command.\n"

// redisNeedsTLS is the response to a plaintext Redis request, which starts with *.
const redisNeedsTLS = "-ERR this port requires TLS\r\n"

// refuse tells a plaintext client that TLS is required, in the protocol that its first byte suggests.
func (c *conn) refuse(first byte) error {
	// Closing with unread input would reset the connection, and the client could lose the response.
	_, _ = c.under.Conn.Read(make([]byte, 16<<10))
	answer := needsTLS
	if first == '*' {
		answer = redisNeedsTLS
	}
	_, _ = io.WriteString(c.under.Conn, answer)
	return errors.New("the client did not use TLS")
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	if c.plain.Load() {
		return c.under.Write(b)
	}
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	defer c.cutSoon().Stop()
	return c.Conn.Close() // This also suits plaintext, because TLS sends no alert without a handshake.
}

// CloseWrite half-closes the connection.
func (c *conn) CloseWrite() error {
	if c.plain.Load() {
		return c.under.Conn.(interface{ CloseWrite() error }).CloseWrite()
	}
	defer c.cutSoon().Stop()
	return c.secure.CloseWrite()
}

// closeNotifyTimeout limits the time to send the TLS close_notify alert. crypto/tls would wait 5 s for a peer that is not
// reading, and the caller of Close may hold a lock.
const closeNotifyTimeout = 50 * time.Millisecond

func (c *conn) cutSoon() *time.Timer {
	return time.AfterFunc(closeNotifyTimeout, func() { _ = c.under.Close() }) // This interrupts a blocked alert.
}
