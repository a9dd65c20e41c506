package tlsconn

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"sync"
)

// Anonymous encrypts connections between nodes that have no certificates. It authenticates neither end, so both must
// prove who they are with a proof that covers the connection's channel binding, before they send any data.
//
// The zero value is ready to use, and is safe for concurrent use.
type Anonymous struct {
	once   sync.Once // sets the fields below
	server *tls.Config
	err    error
}

// Server performs the server's side of the handshake on an open connection. It does not close c after an error.
func (a *Anonymous) Server(c net.Conn) (*AnonymousConn, error) {
	a.once.Do(func() { a.server, a.err = anonymousServerConfig() })
	if a.err != nil {
		return nil, a.err
	}
	return startAnonymous(c, tls.Server, a.server)
}

// AnonymousClient performs the client's side of the handshake with an [Anonymous] server. It does not close c after an error.
func AnonymousClient(c net.Conn) (*AnonymousConn, error) {
	config := anonymousConfig()
	config.InsecureSkipVerify = true // The caller authenticates the server.
	return startAnonymous(c, tls.Client, config)
}

func anonymousConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// Each side's handshake messages then fit into one small packet, unlike those of ML-KEM. So on a link that loses
		// large packets a node can still connect, and report that fault.
		CurvePreferences:            []tls.CurveID{tls.X25519, tls.CurveP256},
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true, // Small records do not help a reader that needs whole frames.
	}
}

// anonymousServerConfig creates a certificate that exists only in memory. TLS requires one, but nobody verifies it.
func anonymousServerConfig() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a TLS key: %w", err)
	}
	blank := new(x509.Certificate)
	signed, err := x509.CreateCertificate(rand.Reader, blank, blank, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create a TLS certificate: %w", err)
	}
	config := anonymousConfig()
	config.Certificates = []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: key}}
	return config, nil
}

func startAnonymous(c net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) (*AnonymousConn, error) {
	records := &batcher{Conn: c}
	under := &peeked{Conn: records}
	secure := side(under, config)
	if err := secure.Handshake(); err != nil {
		return nil, fmt.Errorf("start TLS: %w", err)
	}
	return &AnonymousConn{conn: &conn{Conn: secure, secure: secure, under: under}, records: records}, nil
}

// AnonymousConn is a connection that [Anonymous] has encrypted.
type AnonymousConn struct {
	*conn

	writing sync.Mutex // held during Write
	records *batcher
}

// Write implements net.Conn.
func (c *AnonymousConn) Write(b []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(b) <= recordBytes {
		return c.secure.Write(b)
	}
	for data := range slices.Chunk(b, batchBytes) {
		if err := c.records.batch(c.secure, data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

// Close sends no close_notify alert. The other node's kernel would count it as data, which would hide how long an
// abandoned request has waited; see socket.State.GivenUp. Messages between nodes state their length, so a truncated one
// is still detected.
func (c *AnonymousConn) Close() error { return c.under.Close() }
