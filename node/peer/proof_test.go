package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"testing"
)

// greeting is a client's side of a handshake with the node called server, after the answer to its hello.
type greeting struct {
	t             *testing.T
	conn          net.Conn
	hello, answer http.Header
	auth          *transcript
}

// greet sends a hello on a new connection, as a client that has the secret s3cret.
func greet(t *testing.T, addr string, hello http.Header) *greeting {
	t.Helper()
	conn := connectTo(t, addr)
	answer, err := dialled(t, ClientConfig{}, "server").get(conn, pathHello, hello, http.StatusNoContent)
	if err != nil {
		t.Fatal(err)
	}
	return &greeting{t: t, conn: conn, hello: hello, answer: answer, auth: newTranscript([]byte("s3cret"), nil, hello, answer)}
}

func (g *greeting) startTLS() {
	g.t.Helper()
	encrypted, err := encrypt(g.conn, g.auth)
	if err != nil {
		g.t.Fatal(err)
	}
	g.conn = encrypted
}

// proof returns the client's identity with the right proof. It must be called only once.
func (g *greeting) proof() http.Header {
	h := http.Header{}
	dialled(g.t, ClientConfig{}, "server").introduce(h)
	g.auth.add(h)
	h.Set(headerProof, g.auth.proof())
	return h
}

// send returns nil if the server accepts a proof.
func (g *greeting) send(proof http.Header) error {
	_, err := dialled(g.t, ClientConfig{}, "server").get(g.conn, pathProof, proof, http.StatusNoContent)
	return err
}

// overheard holds the headers of a handshake.
type overheard struct {
	hello, answer, proof http.Header
}

// overhear records a successful handshake with the node called server.
func overhear(t *testing.T, addr string) overheard {
	t.Helper()
	g := greet(t, addr, http.Header{headerChallenge: {newChallenge()}})
	g.startTLS()
	proof := g.proof()
	if err := g.send(proof); err != nil {
		t.Fatal(err)
	}
	return overheard{hello: g.hello, answer: g.answer, proof: proof}
}

// knowing is the identity of a node with a secret.
func knowing(name, secret string) Identity {
	self := named(name)
	self.Secrets = secrets(secret)
	return self
}

var anything = Answers{"question": jsonless(func(context.Context, []byte) (any, error) { return nil, nil })}

// Replaying or relaying the proofs of real nodes does not help it.
func TestImpostorServerSeesOnlyAChallengeAndIsRefused(t *testing.T) {
	t.Parallel()
	addr := serve(t, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, anything)
	other := serve(t, ServerConfig{Self: knowing("other", "s3cret")}, &fakeNode{}, anything)
	asking := serve(t, ServerConfig{Self: knowing("client", "s3cret")}, &fakeNode{}, anything)
	old := overhear(t, addr)
	relay := func(to string) func(http.Header, *http.Request) {
		return func(h http.Header, r *http.Request) {
			req, _ := http.NewRequestWithContext(r.Context(), http.MethodGet, "http://"+to+pathHello, nil)
			req.Header, req.Close = r.Header.Clone(), true
			resp, err := http.DefaultTransport.RoundTrip(req)
			if err != nil {
				t.Error(err)
				return
			}
			resp.Body.Close()
			for name, value := range resp.Header {
				h[name] = value
			}
		}
	}
	for name, answer := range map[string]func(h http.Header, r *http.Request){
		"no proof": func(http.Header, *http.Request) {},
		"a proof of another connection": func(h http.Header, _ *http.Request) {
			h.Set(headerChallenge, old.answer.Get(headerChallenge))
			h.Set(headerProof, old.answer.Get(headerProof))
		},
		"a proof by no secret": func(h http.Header, r *http.Request) {
			h.Set(headerFrom, "server")
			h.Set(headerProof, newTranscript(nil, nil, r.Header, h).proof())
		},
		"a client's proof": func(h http.Header, _ *http.Request) { h.Set(headerProof, old.proof.Get(headerProof)) },
		"another node's":   relay(other),
		"its own":          relay(asking),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			trap := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if said, _ := httputil.DumpRequest(r, true); !onlyChallenge.Match(said) {
					t.Errorf("the impostor received more than a challenge:\n%s", said)
				}
				answer(w.Header(), r)
				w.Header().Set(headerFrom, "server") // a false name
				w.WriteHeader(http.StatusNoContent)
			}))
			defer trap.Close()
			self := ClientConfig{Self: knowing("client", "s3cret")}
			self.Self.Secrets = secrets("s3cret", "") // The node would serve callers without a secret.
			for how, contact := range contacts {
				c := dialled(t, self, trap.Listener.Addr().String())
				if err := contact(within(t, testPatience), c); !errors.Is(err, ErrForeign) {
					t.Errorf("%s = %v, want ErrForeign", how, err)
				}
			}
			if _, _, _, err := Identify(within(t, testPatience), self, trap.Listener.Addr().String()); !errors.Is(err, ErrForeign) {
				t.Errorf("Identify = %v, want ErrForeign", err)
			}
		})
	}
}

// onlyChallenge matches all that a client may send to an unauthenticated server.
var onlyChallenge = regexp.MustCompile(`^GET /v1/hello HTTP/1\.1\r\nHost: [0-9.:]+\r\nThunderdb-Challenge: [A-Z2-7]{26}\r\nUser-Agent: Go-http-client/1\.1\r\n\r\n$`)

func TestServerRefusesReplayedLateAndMissingProofs(t *testing.T) {
	t.Parallel()
	addr := serve(t, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, anything)
	old := overhear(t, addr)
	withProof := func(proof string) http.Header {
		h := old.proof.Clone()
		h.Set(headerProof, proof)
		return h
	}
	for name, tc := range map[string]struct {
		proofs func(g *greeting) []http.Header
		served bool
	}{
		"a right one":                   {func(g *greeting) []http.Header { return []http.Header{g.proof()} }, true},
		"a right one, too late":         {func(g *greeting) []http.Header { return []http.Header{withProof("wrong"), g.proof()} }, false},
		"none":                          {func(*greeting) []http.Header { return nil }, false},
		"a proof of another connection": {func(*greeting) []http.Header { return []http.Header{old.proof.Clone()} }, false},
		"the server's":                  {func(g *greeting) []http.Header { return []http.Header{withProof(g.answer.Get(headerProof))} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := greet(t, addr, old.hello.Clone())
			g.startTLS()
			var want error
			if !tc.served {
				want = ErrForeign
			}
			for _, proof := range tc.proofs(g) {
				if err := g.send(proof); !errors.Is(err, want) {
					t.Errorf("the proof got %v, want %v", err, want)
				}
			}
			if err := openStream(t, g.conn); !errors.Is(err, want) {
				t.Errorf("the stream got %v, want %v", err, want)
			}
		})
	}
	t.Run("nothing, without a hello", func(t *testing.T) {
		t.Parallel()
		g := &greeting{t: t, conn: connectTo(t, addr)}
		if err := g.send(withProof("")); !errors.Is(err, ErrForeign) {
			t.Errorf("the proof got %v, want ErrForeign", err)
		}
		if err := openStream(t, g.conn); !errors.Is(err, ErrForeign) {
			t.Errorf("the stream got %v, want ErrForeign", err)
		}
	})
}

// This holds even if the client accepts any certificate.
func TestProofsCannotBeRelayedBetweenTLSConnections(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(http.NotFoundHandler()) // for its certificate
	defer web.Close()
	config := &tls.Config{Certificates: web.TLS.Certificates, InsecureSkipVerify: true}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	}
	l := tls.NewListener(listen(t, "127.0.0.1:0"), config)
	t.Cleanup(serveOn(t, l, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, anything))
	relay := tls.NewListener(listen(t, "127.0.0.1:0"), config)
	defer relay.Close()
	go func() {
		for {
			from, err := relay.Accept()
			if err != nil {
				return
			}
			to, err := dial(t.Context(), l.Addr().String())
			if err != nil {
				t.Error(err)
				return
			}
			go func() { io.Copy(to, from); to.Close() }()
			go func() { io.Copy(from, to); from.Close() }()
		}
	}()
	for addr, want := range map[string]error{l.Addr().String(): nil, relay.Addr().String(): ErrForeign} {
		c := dialled(t, ClientConfig{Self: knowing("client", "s3cret"), Dial: dial}, addr)
		if err := c.ask(within(t, testPatience), "question", nil, new(any)); !errors.Is(err, want) {
			t.Errorf("Ask = %v, want %v", err, want)
		}
	}
}
