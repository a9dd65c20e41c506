// Package tlsconn secures a node's client and peer connections with TLS 1.3. Clients can be allowed TLS 1.2.
//
// Certificate files are reloaded when they change, so they can be rotated without a restart. Nodes recognize each
// other by the NodeName in their certificates. Nodes without certificates use [Anonymous].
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

// Config holds a node's TLS settings.
type Config struct {
	Files CertFiles
	// ClientAuth requires clients to present a certificate signed by the CA.
	ClientAuth bool
	// Optional also allows plaintext, both from clients and to and from other nodes.
	Optional bool
	// AllowTLS12 lets clients, but not other nodes, use TLS 1.2.
	AllowTLS12 bool
	// VersionSetting is the user's name for the oldest version of TLS, for the log.
	VersionSetting string
	Logger         hclog.Logger
}

// TLS dials and accepts a node's connections. A nil *TLS uses plaintext. It is safe for concurrent use.
type TLS struct {
	cfg         Config
	logged      logthrottle.Throttle // keyed by remote host, or by "" for reload errors
	credentials atomic.Pointer[credentials]

	reading    sync.Mutex // held while the files are reloaded; guards the fields below
	lastReload time.Time  // the time of the last reload attempt
	warned     time.Time  // the time of the last expiry warning
}

// credentials holds the certificate and TLS configurations from the last successful load of the files.
type credentials struct {
	cert                  *x509.Certificate
	caExpiry              time.Time
	clients, peers, dials *tls.Config
}

// New loads and validates the certificate files.
func New(cfg Config) (*TLS, error) {
	t := &TLS{cfg: cfg}
	loaded, err := t.read()
	t.credentials.Store(loaded)
	return t, err
}

func (t *TLS) read() (*credentials, error) {
	pair, ca, err := t.cfg.Files.ReadNode()
	if err != nil {
		return nil, err
	}
	base := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{pair},
		ClientCAs: ca, RootCAs: ca, ServerName: NodeName,
		SessionTicketsDisabled: true, // Verify certificates on every new connection.
	}
	h := &credentials{cert: pair.Leaf, clients: base.Clone(), peers: base.Clone(), dials: base}
	if h.caExpiry, err = t.cfg.Files.CAExpiry(); err != nil {
		return nil, err
	}
	if t.cfg.ClientAuth {
		h.clients.ClientAuth = tls.RequireAndVerifyClientCert
	}
	if t.cfg.AllowTLS12 {
		h.clients.MinVersion = tls.VersionTLS12
		h.clients.CipherSuites = tls12Ciphers
	}
	h.peers.ClientAuth = tls.RequireAndVerifyClientCert
	h.peers.VerifyConnection = func(s tls.ConnectionState) error {
		return s.PeerCertificates[0].VerifyHostname(NodeName)
	}
	return h, nil
}

// rereadPause is the minimum time between reloads, so that a burst of connections reads the files only once.
const rereadPause = time.Second

// current reloads the files if that is due, and returns the latest valid credentials. Invalid files, as in the
// middle of a rotation, leave the previous credentials in effect. A hanging disk blocks only one caller.
func (t *TLS) current() *credentials {
	if t.reading.TryLock() {
		defer t.reading.Unlock()
		if now := time.Now(); now.Sub(t.lastReload) >= rereadPause {
			t.lastReload = now
			t.reread()
			t.warn(now)
		}
	}
	return t.credentials.Load()
}

func (t *TLS) reread() {
	next, err := t.read()
	if err != nil {
		if t.logged.Allow("") {
			t.cfg.Logger.Warn("cannot reload the TLS files; keeping the previous certificates", "error", err)
		}
		return
	}
	last := t.credentials.Swap(next)
	if !next.cert.Equal(last.cert) {
		t.cfg.Logger.Info("reloaded the certificate", "until", next.cert.NotAfter)
	}
	if !next.dials.RootCAs.Equal(last.dials.RootCAs) {
		t.cfg.Logger.Info("reloaded the CA file")
	}
}

// warn logs a daily warning during the last tenth of the certificate's lifetime.
func (t *TLS) warn(now time.Time) {
	cert := t.credentials.Load().cert
	soon := cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 10)
	if now.After(soon) && now.Sub(t.warned) > 24*time.Hour {
		t.warned = now
		t.cfg.Logger.Warn("the certificate expires soon; replace the certificate and key files (no restart needed)", "until", cert.NotAfter)
	}
}

// Clients wraps l with TLS for client connections.
func (t *TLS) Clients(l net.Listener) net.Listener {
	if t == nil {
		return l
	}
	return t.listener(l, func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hello.Conn.(*peeked).advice = t.versionAdvice(hello.SupportedVersions)
		return t.current().clients, nil
	})
}

// Peers wraps l with TLS for connections from other nodes, which must present a node certificate.
func (t *TLS) Peers(l net.Listener) net.Listener {
	if t == nil {
		return l
	}
	return t.listener(l, func(*tls.ClientHelloInfo) (*tls.Config, error) { return t.current().peers, nil })
}

func (t *TLS) listener(l net.Listener, configFor func(*tls.ClientHelloInfo) (*tls.Config, error)) net.Listener {
	return &listener{Listener: l, tls: t, config: &tls.Config{GetConfigForClient: configFor}}
}

type listener struct {
	net.Listener
	tls    *TLS
	config *tls.Config
}

// Accept implements net.Listener. The handshake is deferred to the connection's first Read.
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
	_ = dialed.Close()
	if plain := (tls.RecordHeaderError{}); t.cfg.Optional && errors.As(err, &plain) {
		return socket.Dial(ctx, addr)
	}
	return nil, err
}
