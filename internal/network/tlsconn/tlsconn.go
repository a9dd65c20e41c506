// Package tlsconn protects the connections of a node, to clients and to other nodes, by TLS
// 1.3.
//
// Files are read again when they change, so certificates are replaced without a restart. A
// node knows other nodes by NodeName in their certificates.
//
// The package also creates and reads a cluster's certificates; see certs_files.go.
package tlsconn

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// Config says how a node speaks TLS.
type Config struct {
	Files CertFiles
	// ClientAuth says that clients need a certificate of the CA.
	ClientAuth bool
	// Optional says that others may speak without TLS: clients, and nodes in both directions.
	Optional bool
	Logger   hclog.Logger
}

// TLS makes the connections of a node. A nil TLS protects nothing: it makes plain ones. It is
// safe for concurrent use.
type TLS struct {
	cfg    Config
	logged logthrottle.Throttle // by host; "" is for the files
	held   atomic.Pointer[held]

	reading sync.Mutex // guards what follows, and is held while the files are read
	looked  time.Time  // when they were read last
	warned  time.Time  // that the certificate expires soon
}

// held is what the files held when they were right last.
type held struct {
	cert                  *x509.Certificate
	caExpiry              time.Time
	clients, peers, dials *tls.Config
}

// New reads the files.
func New(cfg Config) (*TLS, error) {
	t := &TLS{cfg: cfg}
	held, err := t.read()
	t.held.Store(held)
	return t, err
}

func (t *TLS) read() (*held, error) {
	pair, ca, err := t.cfg.Files.ReadNode()
	if err != nil {
		return nil, err
	}
	base := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{pair},
		ClientCAs: ca, RootCAs: ca, ServerName: NodeName,
		SessionTicketsDisabled: true, // whoever comes back shows a certificate again
	}
	h := &held{cert: pair.Leaf, clients: base.Clone(), peers: base.Clone(), dials: base}
	if h.caExpiry, err = t.cfg.Files.CAExpiry(); err != nil {
		return nil, err
	}
	if t.cfg.ClientAuth {
		h.clients.ClientAuth = tls.RequireAndVerifyClientCert
	}
	h.peers.ClientAuth = tls.RequireAndVerifyClientCert
	h.peers.VerifyConnection = func(s tls.ConnectionState) error {
		return s.PeerCertificates[0].VerifyHostname(NodeName)
	}
	return h, nil
}

// rereadPause is how long files are not read again: many may connect at once.
const rereadPause = time.Second

// current returns what the files hold now. While that is wrong, for example because only one
// of them has been replaced yet, it is what they held before. If a disk hangs, only one
// connection waits for it.
func (t *TLS) current() *held {
	if t.reading.TryLock() {
		defer t.reading.Unlock()
		if now := time.Now(); now.Sub(t.looked) >= rereadPause {
			t.looked = now
			t.reread()
			t.warn(now)
		}
	}
	return t.held.Load()
}

func (t *TLS) reread() {
	next, err := t.read()
	if err != nil {
		if t.logged.Allow("") {
			t.cfg.Logger.Warn("cannot reload the TLS files; keeping the previous certificates", "error", err)
		}
		return
	}
	last := t.held.Swap(next)
	if !next.cert.Equal(last.cert) {
		t.cfg.Logger.Info("reloaded the certificate", "until", next.cert.NotAfter)
	}
	if !next.dials.RootCAs.Equal(last.dials.RootCAs) {
		t.cfg.Logger.Info("reloaded the CA file")
	}
}

// warn says once a day that the certificate expires soon.
func (t *TLS) warn(now time.Time) {
	cert := t.held.Load().cert
	soon := cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 10)
	if now.After(soon) && now.Sub(t.warned) > 24*time.Hour {
		t.warned = now
		t.cfg.Logger.Warn("the certificate expires soon; replace the certificate and key files (no restart needed)", "until", cert.NotAfter)
	}
}

// Clients returns a listener for clients by what l accepts.
func (t *TLS) Clients(l net.Listener) net.Listener {
	if t == nil {
		return l
	}
	return t.listener(l, func(h *held) *tls.Config { return h.clients })
}

// Peers returns a listener for other nodes by what l accepts.
func (t *TLS) Peers(l net.Listener) net.Listener {
	if t == nil {
		return l
	}
	return t.listener(l, func(h *held) *tls.Config { return h.peers })
}

func (t *TLS) listener(l net.Listener, of func(*held) *tls.Config) net.Listener {
	return &listener{Listener: l, tls: t, config: &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return of(t.current()), nil },
	}}
}

type listener struct {
	net.Listener
	tls    *TLS
	config *tls.Config
}

// Accept waits for the next connection. The handshake is made by who reads from it first.
func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	under := &peeked{Conn: accepted}
	secure := tls.Server(under, l.config)
	return &conn{Conn: secure, secure: secure, under: under, accepted: l.tls}, nil
}

// Dial connects to another node.
func (t *TLS) Dial(ctx context.Context, addr string) (net.Conn, error) {
	dialed, err := socket.Dial(ctx, addr)
	if err != nil || t == nil {
		return dialed, err
	}
	under := &peeked{Conn: dialed}
	secure := tls.Client(under, t.current().dials)
	if err = secure.HandshakeContext(ctx); err == nil {
		return &conn{Conn: secure, secure: secure, under: under}, nil
	}
	_ = dialed.Close() // never used
	if plain := (tls.RecordHeaderError{}); t.cfg.Optional && errors.As(err, &plain) {
		return socket.Dial(ctx, addr)
	}
	return nil, err
}
