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

// overheard holds the headers of a handshake in plaintext.
type overheard struct {
	hello, answer, proof http.Header
}

// overhear records a handshake between a client of an earlier release and the node called server.
func overhear(t *testing.T, addr string) overheard {
	t.Helper()
	o, err := proveAsEarlierRelease(t, connectTo(t, addr), "s3cret")
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// knowing is the identity of a node with a secret.
func knowing(name, secret string) Identity {
	self := named(name)
	self.Secrets = secrets(secret)
	return self
}

var anything = map[string]AnswerFunc{"question": jsonless(func(context.Context, []byte) (any, error) { return nil, nil })}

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
var onlyChallenge = regexp.MustCompile(`^GET /v1/hello HTTP/1\.1\r\nHost: [0-9.:]+\r\nThunderdb-Challenge: tls-[A-Z2-7]{26}\r\nUser-Agent: Go-http-client/1\.1\r\n\r\n$`)

func TestServerRefusesReplayedLateAndMissingProofs(t *testing.T) {
	t.Parallel()
	addr := serve(t, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, anything)
	old := overhear(t, addr)
	right := func(answer http.Header) string {
		said := newTranscript([]byte("s3cret"), nil, old.hello, answer)
		said.add(old.proof)
		return said.proof()
	}
	for name, tc := range map[string]struct {
		proofs func(answer http.Header) []string // nil: without a hello
		served bool
	}{
		"a right one":                   {func(answer http.Header) []string { return []string{right(answer)} }, true},
		"a right one, too late":         {func(answer http.Header) []string { return []string{"wrong", right(answer)} }, false},
		"none":                          {func(http.Header) []string { return nil }, false},
		"a proof of another connection": {func(http.Header) []string { return []string{old.proof.Get(headerProof)} }, false},
		"the server's":                  {func(answer http.Header) []string { return []string{answer.Get(headerProof)} }, false},
		"nothing, without a hello":      {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := &http.Transport{MaxConnsPerHost: 1}
			defer conn.CloseIdleConnections()
			ask := func(method, path string, h http.Header) *http.Response {
				t.Helper()
				req, _ := http.NewRequestWithContext(within(t, testPatience), method, "http://"+addr+path, nil)
				req.Header = h
				resp, err := conn.RoundTrip(req)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				_, _ = io.Copy(io.Discard, resp.Body) // or the connection is not used again
				return resp
			}
			proofs := []string{""}
			if tc.proofs != nil {
				proofs = tc.proofs(ask(http.MethodGet, pathHello, old.hello.Clone()).Header)
			}
			for _, p := range proofs {
				h := old.proof.Clone()
				h.Set(headerProof, p)
				if resp := ask(http.MethodGet, pathProof, h); (resp.StatusCode == http.StatusNoContent) != tc.served {
					t.Errorf("the proof got status %s; want it accepted: %t", resp.Status, tc.served)
				}
			}
			if resp := ask(http.MethodPost, pathAsk+"question", old.proof.Clone()); (resp.StatusCode == http.StatusOK) != tc.served {
				t.Errorf("the question got status %s; want it served: %t", resp.Status, tc.served)
			}
		})
	}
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
		if err := c.Ask(within(t, testPatience), "question", nil, nil); !errors.Is(err, want) {
			t.Errorf("Ask = %v, want %v", err, want)
		}
	}
}
