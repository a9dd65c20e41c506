package peer

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/witness"
)

// private is what nobody but the two nodes may read.
const private = "4111-1111-private"

// privateContacts are all the ways to exchange data with a peer. With servePrivately, they return what they have sent.
var privateContacts = map[string]func(ctx context.Context, c *Client) (string, error){
	"do": func(ctx context.Context, c *Client) (string, error) { return putAndGet(ctx, c, private) },
	"bulk": func(ctx context.Context, c *Client) (string, error) {
		return putAndGet(ctx, c, strings.Repeat(private, 100_000))
	},
	"ask": func(ctx context.Context, c *Client) (answer string, err error) {
		err = c.ask(ctx, "echo", private, &answer)
		return answer, err
	},
	"scan": func(ctx context.Context, c *Client) (string, error) {
		page, err := c.Scan(ctx, ScanRequest{From: []byte(private)})
		return string(page.NextFrom), err
	},
}

func putAndGet(ctx context.Context, c *Client, value string) (string, error) {
	call := callOf(Writes, put(private, value), get(private))
	if err := c.Do(ctx, call); err != nil {
		return "", err
	}
	if string(call.Results[1].Entry.Value) != value {
		return "", errors.New("the value has changed")
	}
	return private, nil
}

// servePrivately serves privateContacts as the node called server.
func servePrivately(t *testing.T, held ...string) (addr string) {
	node := &fakeNode{scan: func(_ context.Context, req ScanRequest) (ScanPage, error) { return ScanPage{NextFrom: req.From}, nil }}
	echo := jsonless(func(_ context.Context, in []byte) (any, error) { return strings.Trim(string(in), `"`), nil })
	return serve(t, ServerConfig{Self: Identity{Name: "server", Secrets: secrets(held...)}}, node, Answers{"echo": echo})
}

// wiretap records the bytes of connections in both directions.
type wiretap struct {
	mu   sync.Mutex // guards the fields below
	addr string
	seen strings.Builder
}

// begin forgets what was recorded, and directs later calls of dial to addr.
func (w *wiretap) begin(addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addr = addr
	w.seen.Reset()
}

func (w *wiretap) dial(ctx context.Context, _ string) (net.Conn, error) {
	w.mu.Lock()
	addr := w.addr
	w.mu.Unlock()
	conn, err := socket.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return tapped{conn, w}, nil
}

func (w *wiretap) record(b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen.Write(b)
}

func (w *wiretap) text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen.String()
}

type tapped struct {
	net.Conn
	tap *wiretap
}

func (c tapped) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.tap.record(b[:n])
	return n, err
}

func (c tapped) Write(b []byte) (int, error) {
	c.tap.record(b)
	return c.Conn.Write(b)
}

// connectTo returns a connection that is closed when the test ends.
func connectTo(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// openStream asks the node called server for a stream on conn.
func openStream(t *testing.T, conn net.Conn) error {
	c := dialled(t, ClientConfig{}, "server")
	return c.upgrade(&stream{lane: &lane{c: c}, conn: conn})
}

func TestEavesdropperSeesNoData(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ client, server []string }{
		"one secret":                    {[]string{"s3cret"}, []string{"s3cret"}},
		"the client has rotated":        {[]string{"new", "old"}, []string{"old", "new"}},
		"the server has rotated":        {[]string{"old", "new"}, []string{"new"}},
		"both are getting a secret":     {[]string{"", "new"}, []string{"", "new"}},
		"the server admits all callers": {[]string{"new", ""}, []string{"", "new"}},
	} {
		for how, contact := range privateContacts {
			t.Run(name+"/"+how, func(t *testing.T) {
				t.Parallel()
				var tap wiretap
				tap.begin(servePrivately(t, tc.server...))
				c := dialled(t, ClientConfig{Self: Identity{Name: "client", Secrets: secrets(tc.client...)}, Dial: tap.dial}, "server")
				if got, err := contact(within(t, testPatience), c); err != nil || got != private {
					t.Fatalf("got %q, %v; want %q", got, err, private)
				}
				if seen := tap.text(); seen == "" || strings.Contains(seen, private) {
					t.Errorf("the wire has %d bytes, with the data %d times", len(seen), strings.Count(seen, private))
				}
			})
		}
	}
}

// middle is a man in the middle, who does not know the secret. It ignores errors, because nodes hang up on it.
type middle struct {
	t              *testing.T
	client, server net.Conn // as far as it has decrypted them
	received       wiretap  // from the client
}

func (m *middle) receive() http.Header {
	r, err := http.ReadRequest(bufio.NewReader(tapped{m.client, &m.received}))
	if err != nil {
		return http.Header{}
	}
	return r.Header
}

func (m *middle) answer(h http.Header) { writeHead(m.client, http.StatusNoContent, h) }

func (m *middle) ask(path string, h http.Header) http.Header {
	answer, err := dialled(m.t, ClientConfig{}, "server").get(m.server, path, h, http.StatusNoContent)
	if err != nil {
		return http.Header{headerFrom: {"server"}}
	}
	return answer
}

// relayHello passes on the hello and its answer unchanged, and returns the answer.
func (m *middle) relayHello() http.Header {
	answer := m.ask(pathHello, m.receive())
	m.answer(answer)
	return answer
}

// terminateTLS makes a TLS connection of its own with each node.
func (m *middle) terminateTLS() {
	client, err := new(tlsconn.Anonymous).Server(m.client)
	if err != nil {
		m.t.Errorf("TLS with the client: %v", err)
		return
	}
	m.client = client
	server, err := tlsconn.AnonymousClient(m.server)
	if err != nil {
		m.t.Errorf("TLS with the server: %v", err)
		return
	}
	m.server = server
}

// relayProof passes on the client's proof, and tells the client that it was accepted.
func (m *middle) relayProof() { m.answer(m.ask(pathProof, m.receive())) }

// withOtherChallenge replaces the challenge in h.
func withOtherChallenge(h http.Header) http.Header {
	h.Set(headerChallenge, newChallenge())
	return h
}

var attacks = map[string]func(m *middle){
	"terminates TLS and relays the proof": func(m *middle) {
		m.relayHello()
		m.terminateTLS()
		m.relayProof()
	},
	"terminates TLS and repeats the server's first proof": func(m *middle) {
		answer := m.relayHello()
		m.terminateTLS()
		m.receive()
		m.answer(answer)
	},
	"terminates TLS and reflects the client's proof": func(m *middle) {
		m.relayHello()
		m.terminateTLS()
		m.answer(m.receive())
	},
	"terminates TLS and asks for a proof within it": func(m *middle) {
		hello := m.receive()
		m.answer(m.ask(pathHello, hello))
		m.terminateTLS()
		proof := m.receive()
		m.answer(m.ask(pathHello, hello))
		m.ask(pathProof, proof)
	},
	"answers TLS in plaintext": func(m *middle) {
		m.relayHello()
		m.client.Read(make([]byte, 4096))
		writeHead(m.client, http.StatusBadRequest, nil)
	},
	"hangs up on TLS": func(m *middle) {
		m.relayHello()
		m.client.Close()
	},
	"replaces the client's challenge": func(m *middle) {
		m.answer(m.ask(pathHello, withOtherChallenge(m.receive())))
		m.relayProof()
	},
	"replaces the server's challenge": func(m *middle) {
		m.answer(withOtherChallenge(m.ask(pathHello, m.receive())))
		m.relayProof()
	},
	"replaces both challenges": func(m *middle) {
		m.answer(withOtherChallenge(m.ask(pathHello, withOtherChallenge(m.receive()))))
		m.relayProof()
	},
}

// dialOnce returns a DialFunc whose first connection has the other end theirs. Later ones fail the test, because a client
// that dials again could be falling back to plaintext.
func dialOnce(t *testing.T) (dial DialFunc, theirs net.Conn) {
	l := listen(t, "127.0.0.1:0")
	defer l.Close()
	ours := make(chan net.Conn, 1)
	ours <- connectTo(t, l.Addr().String())
	theirs, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { theirs.Close() })
	return func(context.Context, string) (net.Conn, error) {
		select {
		case conn := <-ours:
			return conn, nil
		default:
			t.Error("the client dials again")
			return nil, net.ErrClosed
		}
	}, theirs
}

func TestManInTheMiddleGetsNoDataAndNoSession(t *testing.T) {
	t.Parallel()
	addr := servePrivately(t, "s3cret")
	for name, attack := range attacks {
		for how, contact := range privateContacts {
			t.Run(name+"/"+how, func(t *testing.T) {
				t.Parallel()
				dial, client := dialOnce(t)
				m := &middle{t: t, client: client, server: connectTo(t, addr)}
				var attacking sync.WaitGroup
				attacking.Go(func() {
					attack(m)
					if next := m.receive(); len(next) > 0 {
						t.Errorf("the client continues with a request: %v", next)
					}
					client.Close()
				})
				c := dialled(t, ClientConfig{Self: knowing("client", "s3cret"), Dial: dial}, "server")
				if _, err := contact(within(t, testPatience), c); !errors.Is(err, ErrForeign) && !errors.Is(err, ErrUnavailable) {
					t.Errorf("got %v, want ErrForeign or ErrUnavailable", err)
				}
				attacking.Wait()
				if strings.Contains(m.received.text(), private) {
					t.Error("the client has sent its data")
				}
				if openStream(t, m.server) == nil {
					t.Error("the server grants a stream")
				}
			})
		}
	}
}

func TestRefusesAClientThatHasTheSecretButCannotEncrypt(t *testing.T) {
	t.Parallel()
	g := greet(t, servePrivately(t, "s3cret"), http.Header{headerChallenge: {rand.Text()}})
	if g.send(g.proof()) == nil {
		t.Error("the server accepts a proof in plaintext")
	}
	if openStream(t, g.conn) == nil {
		t.Error("the server grants a stream")
	}
}

func TestRefusesAServerThatHasTheSecretButCannotEncrypt(t *testing.T) {
	t.Parallel()
	dial, client := dialOnce(t)
	server := &middle{t: t, client: client}
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() {
		defer client.Close()
		answer := http.Header{headerFrom: {"server"}, headerChallenge: {rand.Text()}}
		answer.Set(headerProof, newTranscript([]byte("s3cret"), nil, server.receive(), answer).proof())
		server.answer(answer)
		const tlsHandshake = 22 // the type of the first TLS record
		first := make([]byte, 1)
		if _, err := io.ReadFull(client, first); err != nil || first[0] != tlsHandshake {
			t.Errorf("the client continues with %q, %v; want TLS", first, err)
		}
		writeHead(client, http.StatusBadRequest, nil)
	})
	c := dialled(t, ClientConfig{Self: knowing("client", "s3cret"), Dial: dial}, "server")
	if err := c.ask(within(t, testPatience), "echo", private, new(any)); !errors.Is(err, ErrUnavailable) {
		t.Errorf("Ask = %v, want ErrUnavailable", err)
	}
}

// soleMember is the ring of a witness that has replicas.
type soleMember struct{}

func (soleMember) Serving() bool    { return true }
func (soleMember) Others() []uint64 { return nil }
func (soleMember) Replicated() bool { return true }

// The note would stop the node, as if its store were an old copy.
func TestWitnessNoteInPlaintextIsIgnored(t *testing.T) {
	t.Parallel()
	dial, client := dialOnce(t)
	m := &middle{t: t, client: client, server: connectTo(t, servePrivately(t, "s3cret"))}
	const note = "0.0.0 0.0.0 9.9.9 true"
	var attacking sync.WaitGroup
	defer attacking.Wait()
	attacking.Go(func() {
		answer := m.ask(pathHello, m.receive())
		answer.Set(headerWitness, note)
		m.answer(answer)
		m.client.Close()
	})
	self := knowing("client", "s3cret")
	self.Witness = witness.New(witness.Config{Storage: 1, Ring: soleMember{}, Logger: loggerOr(nil)})
	err := dialled(t, ClientConfig{Self: self, Dial: dial}, "server").ask(within(t, testPatience), "echo", nil, new(any))
	if err == nil || self.Witness.Err() != nil {
		t.Errorf("Ask = %v, and the witness reports %v; want only a failed call", err, self.Witness.Err())
	}
	if self.Witness.Receive("server", 0, note) == nil {
		t.Error("the note would have been harmless")
	}
}

func TestCallerThatStallsInTheTLSHandshakeIsDisconnected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		defer serveOn(t, p, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, nil)()
		conn, err := p.dial(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		m := &middle{t: t, server: conn}
		if m.ask(pathHello, http.Header{headerChallenge: {newChallenge()}}).Get(headerProof) == "" {
			t.Fatal("the hello was not answered")
		}
		conn.SetDeadline(time.Now().Add(timelimit.Of(readHeaderTimeout) + time.Second))
		if _, err := io.Copy(io.Discard, conn); err != nil {
			t.Errorf("got %v, want the end of the connection", err)
		}
	})
}

// The alarms of a stream interrupt its reads, which must not break TLS. A shutdown must still end with a goodbye.
func TestEncryptedStreamOutlastsItsAlarmsAndEndsCleanly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		stop := serveOn(t, p, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, nil)
		defer stop()
		c := dialled(t, ClientConfig{Self: knowing("client", "s3cret"), Dial: p.dial, Stall: time.Second}, "server")
		for range 3 {
			if _, err := putAndGet(t.Context(), c, rand.Text()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(maxIdle / 2)
		}
		if dials := p.dials.Load(); dials != 1 {
			t.Errorf("the client has dialed %d times, want 1", dials)
		}
		stop()
		if err := c.Do(t.Context(), callOf(Writes, kv.Op{Verb: kv.Delete})); !errors.Is(err, ErrNotSent) {
			t.Errorf("Do after the shutdown = %v, want ErrNotSent", err)
		}
	})
}
