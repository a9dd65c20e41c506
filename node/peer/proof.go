package peer

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"hash"
	"net"
	"net/http"
	"slices"
	"time"
)

// Nodes with a secret prove to each other that they know it, before anything else is said
// on a connection:
//
//	GET /v1/hello    the client's challenge
//	204              the server's challenge, who it is, and its proof
//	GET /v1/proof    who the client is, whom it means, and its proof
//	204
//
// A proof is an HMAC over all that was said until then. Both challenges are random, so that
// it is of no use on another connection. The client's covers more than the server's, so that
// neither can be sent back. It says who the server is, so that one node cannot be made to
// answer for another.
//
// The server proves first: who listens in a node's place gets a random number, and nothing
// else. Who calls a node gets a proof, by which he can try secrets in his own time: they
// must be too long to be guessed.
//
// Without TLS this says who was there when the connection began, not who writes on it later:
// whoever sits between two nodes can pass their proofs on, and then read and change what
// they say, or go on in the place of one. With TLS the proofs cover the connection's channel
// binding, which is another on each side of such a relay, so that it fails, also where
// certificates are not checked.
const (
	pathHello = "/v1/hello"
	pathProof = "/v1/proof"

	headerChallenge = "Thunderdb-Challenge"
	headerProof     = "Thunderdb-Proof"
)

// errSecret is what ends a connection where one side cannot prove itself to the other.
var errSecret = fmt.Errorf("%w: the two nodes have different cluster tokens", ErrForeign)

// isNone reports whether a secret stands for none, see Identity.
func isNone(secret []byte) bool { return len(secret) == 0 }

// transcript is a keyed hash of what was said on a connection.
type transcript struct{ hash.Hash }

// newTranscript begins with what the ends of the connection have in common, see
// channelBinding.
func newTranscript(secret, channel []byte, said ...http.Header) *transcript {
	t := &transcript{hmac.New(sha256.New, secret)}
	_, _ = fmt.Fprintf(t, "%x\n", channel) // a hash takes everything
	for _, h := range said {
		t.add(h)
	}
	return t
}

// covered are the headers that proofs are over.
var covered = [...]string{headerChallenge, headerFrom, headerBoot, headerStorage, headerCluster, headerTo, headerToStorage}

// add takes in what was said last. A header has no line breaks, so that no two
// conversations read the same.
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

// channelBinding returns what the two ends of a TLS connection have in common with nobody
// else (tls-exporter, RFC 9266), nil where there is no TLS.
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

// hello answers a challenge, and gives one.
func (s *Server) hello(w http.ResponseWriter, r *http.Request) {
	secrets := s.cfg.Self.Secrets()
	first := slices.IndexFunc(secrets, func(secret []byte) bool { return !isNone(secret) })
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
	h := w.Header() // which says already who this is
	h.Set(headerChallenge, rand.Text())
	c.said = newTranscript(secrets[first], channel, r.Header, h)
	h.Set(headerProof, c.said.proof())
	write(w, http.StatusNoContent, nil)
}

// prove takes a client's proof, by which its connection is that of a node. There is one
// try for each hello.
func (s *Server) prove(w http.ResponseWriter, r *http.Request) {
	c := callerOf(r)
	said := c.said
	c.said = nil
	if said != nil {
		said.add(r.Header)
	}
	if said == nil || !said.isProvedBy(r.Header) {
		fail(w, http.StatusMisdirectedRequest, errSecret)
		return
	}
	s.trust(c)
	write(w, http.StatusNoContent, nil)
}

// dial opens a connection to the peer. Unless this node goes without a secret, both have
// proved then that they know it.
func (c *Client) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := c.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	secrets := c.cfg.Self.Secrets()
	if isNone(secrets[0]) {
		return conn, nil
	}
	if err := during(ctx, conn, func() error { return c.prove(conn, secrets) }); err != nil {
		_ = conn.Close() // never used
		return nil, err
	}
	return conn, nil
}

// prove is the client's side on a fresh connection. Any of the secrets may be the server's.
func (c *Client) prove(conn net.Conn, secrets [][]byte) error {
	hello := http.Header{headerChallenge: {rand.Text()}}
	answer, err := c.get(conn, pathHello, hello, http.StatusNoContent)
	if err != nil {
		return err
	}
	channel, err := channelBinding(conn) // now that something was said by it
	if err != nil {
		return err
	}
	for _, secret := range secrets {
		said := newTranscript(secret, channel, hello, answer)
		if isNone(secret) || !said.isProvedBy(answer) { // everybody knows an empty key
			continue
		}
		if err := c.recognize(answer); err != nil {
			return err
		}
		h := http.Header{}
		c.introduce(h)
		said.add(h)
		h.Set(headerProof, said.proof())
		_, err := c.get(conn, pathProof, h, http.StatusNoContent)
		return err
	}
	return errSecret
}

// during does something with conn, which ends when ctx does.
func during(ctx context.Context, conn net.Conn, do func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err := do()
	if !stop() && err == nil {
		err = context.Cause(ctx) // the deadline is set, or about to be
	}
	return err
}
