package peer

import (
	"net"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

// This file starts TLS in the middle of the handshake that proof.go describes.

// encrypt starts TLS on conn as the client, and adds the channel binding to auth.
func encrypt(conn net.Conn, auth *transcript) (net.Conn, error) {
	encrypted, err := tlsconn.AnonymousClient(conn)
	if err != nil {
		return nil, err
	}
	return encrypted, auth.bind(encrypted)
}

// encrypt sends the answer to a hello, and starts TLS. The HTTP server then serves the encrypted connection as a new one,
// whose caller has yet to authenticate.
func (s *Server) encrypt(w http.ResponseWriter, r *http.Request, auth *transcript) {
	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		fail(w, http.StatusInternalServerError, err)
		return
	}
	var encrypted *tlsconn.AnonymousConn
	err = errUnexpected
	if rw.Reader.Buffered() == 0 { // A client must wait for the answer.
		encrypted, err = s.acceptTLS(conn, w.Header(), auth)
	}
	s.callers.leave(conn)
	if err != nil {
		s.cfg.Logger.Debug("handshake failed", "addr", conn.RemoteAddr(), "error", err)
		_ = conn.Close()
		return
	}
	l := &singleListener{conn: &resumed{AnonymousConn: encrypted, auth: auth}}
	hs := r.Context().Value(http.ServerContextKey).(*http.Server)
	_ = hs.Serve(l) // It returns as soon as l is empty.
	if !l.accepted {
		_ = conn.Close() // The server is shutting down.
	}
}

// acceptTLS answers a hello with the headers h, starts TLS as the server, and adds the channel binding to auth.
func (s *Server) acceptTLS(conn net.Conn, h http.Header, auth *transcript) (*tlsconn.AnonymousConn, error) {
	if err := conn.SetDeadline(time.Now().Add(timelimit.Of(readHeaderTimeout))); err != nil {
		return nil, err
	}
	if err := writeHead(conn, http.StatusNoContent, h); err != nil {
		return nil, err
	}
	encrypted, err := s.tls.Server(conn)
	if err != nil {
		return nil, err
	}
	if err := auth.bind(encrypted); err != nil {
		return nil, err
	}
	return encrypted, conn.SetDeadline(time.Time{})
}

// resumed is an incoming connection whose handshake continues now that it is encrypted.
type resumed struct {
	*tlsconn.AnonymousConn
	auth *transcript // the handshake so far
}

// singleListener passes one connection to an http.Server.
type singleListener struct {
	conn     net.Conn
	accepted bool
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.accepted {
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.conn, nil
}

func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }

func (l *singleListener) Close() error { return nil }
