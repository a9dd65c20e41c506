package peer

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"net"
	"net/http"
	"slices"
	"time"
)

// Nodes that have a secret start each connection with mutual challenge-response authentication:
//
//	GET /v1/hello    the client's challenge
//	204              the server's challenge, identity and proof
//	TLS handshake    unless the connection already has TLS
//	GET /v1/proof    the client's identity, the intended receiver, and the client's proof
//	204              the server's second proof
//
// A proof is an HMAC over the handshake so far. Both challenges are random, so a proof cannot be replayed on
// another connection. Each proof covers more messages than the one before, so none can be reflected to
// its sender. Proofs cover the server's identity, so one node cannot be made to answer for another.
//
// The server sends its proof first, so a fake server learns only a random challenge. However, any client can
// obtain a proof and use it to guess secrets offline, so secrets must be too long to guess.
//
// The proofs that are sent over TLS cover its channel binding, which differs on the two sides of a relay. So a man in
// the middle fails even though no certificate is verified, and before either node has sent data.
const (
	pathHello = "/v1/hello"
	pathProof = "/v1/proof"

	headerChallenge = "Thunderdb-Challenge"
	headerProof     = "Thunderdb-Proof"
)

// newChallenge returns a random challenge.
func newChallenge() string { return rand.Text() }

// errSecret is the error when either side fails to authenticate.
var errSecret = fmt.Errorf("%w: the two nodes have different cluster tokens", ErrForeign)

// isNone reports whether secret is empty, which disables authentication; see Identity.Secrets.
func isNone(secret []byte) bool { return len(secret) == 0 }

func isSet(secret []byte) bool { return !isNone(secret) }

// transcript is a running HMAC of a connection's handshake messages.
type transcript struct{ hash.Hash }

// newTranscript returns a transcript keyed by secret that covers the TLS channel binding and the given
// messages.
func newTranscript(secret, channel []byte, messages ...http.Header) *transcript {
	t := &transcript{hmac.New(sha256.New, secret)}
	_, _ = fmt.Fprintf(t, "%x\n", channel) // Writing to a hash never fails.
	for _, h := range messages {
		t.add(h)
	}
	return t
}

// bind appends the channel binding of a connection on which TLS has started since the transcript began.
func (t *transcript) bind(conn net.Conn) error {
	channel, err := channelBinding(conn)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(t, "%x\n", channel)
	return nil
}

// covered lists the headers that a proof authenticates.
var covered = [...]string{headerChallenge, headerFrom, headerBoot, headerStorage, headerCluster, headerTo, headerToStorage}

// add appends a message's covered headers to the transcript, one per line. Header values cannot contain line
// breaks, so the encoding is unambiguous.
func (t *transcript) add(h http.Header) {
	for _, name := range covered {
		_, _ = fmt.Fprintln(t, h.Get(name))
	}
}

func (t *transcript) proof() string { return hex.EncodeToString(t.Sum(nil)) }

// isProvedBy reports whether h has the right proof.
func (t *transcript) isProvedBy(h http.Header) bool {
	return hmac.Equal([]byte(h.Get(headerProof)), []byte(t.proof()))
}

// channelBinding returns a value that only the two ends of a TLS connection share (tls-exporter, RFC 9266). It
// returns nil if conn does not use TLS.
func channelBinding(conn net.Conn) ([]byte, error) {
	c, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	if !ok {
		return nil, nil
	}
	state := c.ConnectionState()
	if !state.HandshakeComplete {
		return nil, nil
	}
	return state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
}

// hello responds to the client's challenge with the server's proof and its own challenge.
func (s *Server) hello(w http.ResponseWriter, r *http.Request) {
	secrets := s.cfg.Self.Secrets()
	first := slices.IndexFunc(secrets, isSet)
	if first < 0 {
		fail(w, http.StatusMisdirectedRequest, errSecret)
		return
	}
	c := callerOf(r)
	channel, err := channelBinding(c.conn)
	if err != nil {
		fail(w, http.StatusInternalServerError, err)
		return
	}
	h := w.Header() // routes has already added this node's identity.
	h.Set(headerChallenge, newChallenge())
	auth := newTranscript(secrets[first], channel, r.Header, h)
	h.Set(headerProof, auth.proof())
	if channel == nil {
		s.encrypt(w, r, auth)
		return
	}
	c.auth = auth
	write(w, http.StatusNoContent, nil)
}

// prove verifies the client's proof, and marks the connection as authenticated. Each hello allows one attempt.
func (s *Server) prove(w http.ResponseWriter, r *http.Request) {
	c := callerOf(r)
	auth := c.auth
	c.auth = nil
	if auth != nil {
		auth.add(r.Header)
	}
	if auth == nil || !auth.isProvedBy(r.Header) {
		fail(w, http.StatusMisdirectedRequest, errSecret)
		return
	}
	s.trust(c)
	auth.add(w.Header())
	w.Header().Set(headerProof, auth.proof())
	write(w, http.StatusNoContent, nil)
}

// dial connects to the peer and performs mutual authentication. If this node's first secret is empty, it also accepts
// a peer that shares no secret. It still tries the others first, because the connection can outlast the empty secret.
func (c *Client) dial(ctx context.Context, addr string) (net.Conn, error) {
	secrets := c.cfg.Self.Secrets()
	if !slices.ContainsFunc(secrets, isSet) {
		return c.cfg.Dial(ctx, addr)
	}
	conn, err := c.dialAndProve(ctx, addr, secrets)
	if isNone(secrets[0]) && errors.Is(err, ErrForeign) {
		return c.cfg.Dial(ctx, addr)
	}
	return conn, err
}

func (c *Client) dialAndProve(ctx context.Context, addr string, secrets [][]byte) (net.Conn, error) {
	conn, err := c.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	var proved net.Conn
	err = during(ctx, conn, func() (err error) {
		proved, err = c.prove(conn, secrets)
		return err
	})
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return proved, nil
}

// prove runs the client's side of authentication on a new connection, and returns the connection to use from then on.
// The server may use any of the secrets.
func (c *Client) prove(conn net.Conn, secrets [][]byte) (net.Conn, error) {
	hello := http.Header{headerChallenge: {newChallenge()}}
	answer, err := c.get(conn, pathHello, hello, http.StatusNoContent)
	if err != nil {
		return nil, err
	}
	channel, err := channelBinding(conn) // With certificates, the first request has completed the TLS handshake.
	if err != nil {
		return nil, err
	}
	auth := verifiedTranscript(secrets, channel, hello, answer)
	if auth == nil {
		return nil, errSecret
	}
	if err := c.checkSender(answer); err != nil { // Anyone could have added a witness note, which no proof covers.
		return nil, err
	}
	if channel != nil {
		_, err := c.sendProof(conn, auth)
		return conn, err
	}
	encrypted, err := encrypt(conn, auth)
	if err != nil {
		return nil, err
	}
	confirmation, err := c.sendProof(encrypted, auth)
	if err != nil {
		return nil, err
	}
	auth.add(confirmation)
	if !auth.isProvedBy(confirmation) {
		return nil, errSecret
	}
	return encrypted, nil
}

// verifiedTranscript returns the transcript under the secret that the answer proves, or nil if there is none.
func verifiedTranscript(secrets [][]byte, channel []byte, hello, answer http.Header) *transcript {
	for _, secret := range secrets {
		auth := newTranscript(secret, channel, hello, answer)
		if isSet(secret) && auth.isProvedBy(answer) { // Anyone could forge a proof with an empty key.
			return auth
		}
	}
	return nil
}

// sendProof sends the client's identity and proof, and returns the headers of the response.
func (c *Client) sendProof(conn net.Conn, auth *transcript) (http.Header, error) {
	h := http.Header{}
	c.introduce(h)
	auth.add(h)
	h.Set(headerProof, auth.proof())
	return c.get(conn, pathProof, h, http.StatusNoContent)
}

// during calls do, and interrupts its I/O on conn if ctx is done first.
func during(ctx context.Context, conn net.Conn, do func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err := do()
	if !stop() && err == nil {
		err = context.Cause(ctx) // conn is unusable, because its deadline is being set to the past.
	}
	return err
}
