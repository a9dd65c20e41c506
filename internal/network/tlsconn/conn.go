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

// conn is a connection by TLS. An accepted one may turn out to be plain, if TLS is optional.
//
// It must not expose the handshake methods of tls.Conn. From Go 1.27, net/http calls them, and
// would consume the first byte before begin has seen it.
type conn struct {
	net.Conn // It is the same connection as the field secure.
	secure   *tls.Conn
	under    *peeked
	accepted *TLS        // nil once it is known how the other end speaks; of who reads
	plain    atomic.Bool // under is used without TLS
}

// ConnectionState returns the state of TLS. An accepted connection has none before its first Read.
func (c *conn) ConnectionState() tls.ConnectionState { return c.secure.ConnectionState() }

// NetConn returns the connection below TLS.
func (c *conn) NetConn() net.Conn { return c.under }

// peeked is a TCP connection of which the first byte was read already.
type peeked struct {
	net.Conn
	first []byte
	taken int // bytes that have come since TLS last had something for who reads
}

// maxHandshake is how many bytes others may send in which there is nothing to read but the words
// of TLS. It keeps up to 256 KiB of them, before it knows who sends them. A certificate has 1 KiB,
// or one more for each hundred addresses.
const maxHandshake = 32 << 10

var errHandshake = fmt.Errorf("the TLS handshake exceeds %d bytes; use a shorter certificate chain or fewer host names", maxHandshake)

// Read returns the first byte before what follows.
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

// Read reads what has come.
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

// recordHandshake is the first byte of TLS (RFC 8446, section 5.1), and of no HTTP.
const recordHandshake = 22

// begin finds out how the other end speaks, and makes the handshake. If nothing comes in time,
// it can be called again. Other errors are io.EOF: nobody can be told.
func (c *conn) begin() error {
	var first [1]byte
	if _, err := io.ReadFull(c.under.Conn, first[:]); err != nil {
		return err
	}
	t := c.accepted
	c.under.first, c.accepted = first[:], nil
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
		t.cfg.Logger.Warn("refused a connection", "from", host, "to", c.LocalAddr().String(), "error", err)
	}
	return io.EOF
}

// needsTLS is the answer to HTTP without TLS. Nodes log its first line.
const needsTLS = "HTTP/1.1 400 This port requires TLS\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n" +
	"This port requires TLS: use https://, or pass --tls-ca to the thunderdb command.\n"

// redisNeedsTLS is the same to a client that speaks Redis's protocol, whose requests begin with *.
const redisNeedsTLS = "-ERR this port requires TLS\r\n"

// refuse tells a client that has begun with a byte which is none of TLS.
func (c *conn) refuse(first byte) error {
	// If something was left unread, the kernel would drop the answer.
	_, _ = c.under.Conn.Read(make([]byte, 16<<10))
	answer := needsTLS
	if first == '*' {
		answer = redisNeedsTLS
	}
	_, _ = io.WriteString(c.under.Conn, answer)
	return errors.New("the client did not use TLS")
}

// Write sends b.
func (c *conn) Write(b []byte) (int, error) {
	if c.plain.Load() {
		return c.under.Write(b)
	}
	return c.Conn.Write(b)
}

// Close ends the connection.
func (c *conn) Close() error {
	defer c.cutSoon().Stop()
	return c.Conn.Close() // of a plain one, too: TLS says nothing if there was no handshake
}

// CloseWrite ends the sending half.
func (c *conn) CloseWrite() error {
	if c.plain.Load() {
		return c.under.Conn.(interface{ CloseWrite() error }).CloseWrite()
	}
	defer c.cutSoon().Stop()
	return c.secure.CloseWrite()
}

// farewell is how long it may take to tell the other end that the connection ends. TLS would
// wait 5 s if that reads nothing, and whoever closes a connection may hold a lock.
const farewell = 50 * time.Millisecond

func (c *conn) cutSoon() *time.Timer {
	return time.AfterFunc(farewell, func() { _ = c.under.Close() }) // it is of no more use
}
