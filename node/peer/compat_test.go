package peer

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// proveAsEarlierRelease runs the handshake of a client of release 0.13.0.
func proveAsEarlierRelease(t *testing.T, conn net.Conn, secret string) (o overheard, err error) {
	c := dialled(t, ClientConfig{}, conn.RemoteAddr().String())
	o.hello = http.Header{headerChallenge: {rand.Text()}}
	if o.answer, err = c.get(conn, pathHello, o.hello, http.StatusNoContent); err != nil {
		return o, err
	}
	auth := newTranscript([]byte(secret), nil, o.hello, o.answer)
	if !auth.isProvedBy(o.answer) {
		return o, errSecret
	}
	o.proof = http.Header{}
	c.introduce(o.proof)
	auth.add(o.proof)
	o.proof.Set(headerProof, auth.proof())
	_, err = c.get(conn, pathProof, o.proof, http.StatusNoContent)
	return o, err
}

// answerAsEarlierRelease returns how the named node of release 0.13.0 answers a hello, and the transcript.
func answerAsEarlierRelease(name, secret string, hello http.Header) (http.Header, *transcript) {
	answer := http.Header{headerFrom: {name}, headerChallenge: {rand.Text()}}
	auth := newTranscript([]byte(secret), nil, hello, answer)
	answer.Set(headerProof, auth.proof())
	return answer, auth
}

// earlierRelease is a node of release 0.13.0 called server, which answers control calls on one connection at a time.
func earlierRelease(t *testing.T, secret string) *httptest.Server {
	var handshake atomic.Pointer[transcript]
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(headerFrom, "server")
		switch r.URL.Path {
		case pathHello:
			answer, auth := answerAsEarlierRelease("server", secret, r.Header)
			handshake.Store(auth)
			w.Header().Set(headerChallenge, answer.Get(headerChallenge))
			w.Header().Set(headerProof, answer.Get(headerProof))
			w.WriteHeader(http.StatusNoContent)
		case pathProof:
			auth := handshake.Load()
			auth.add(r.Header)
			if !auth.isProvedBy(r.Header) {
				t.Error("an earlier release would refuse the client's proof")
			}
			w.WriteHeader(http.StatusNoContent)
		default:
			w.Header().Set("Connection", "close")
			io.WriteString(w, "null")
		}
	}))
}

func TestServesAClientOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	addr := serve(t, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, nil)
	conn := connectTo(t, addr)
	if _, err := proveAsEarlierRelease(t, conn, "s3cret"); err != nil {
		t.Fatal(err)
	}
	if err := openStream(t, conn); err != nil {
		t.Errorf("a stream in plaintext: %v", err)
	}
}

// A client remembers nothing of what a node ran before.
func TestEncryptsWheneverTheServerCan(t *testing.T) {
	t.Parallel()
	earlier := earlierRelease(t, "s3cret")
	defer earlier.Close()
	current := serve(t, ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{}, anything)
	var tap wiretap
	c := dialled(t, ClientConfig{Self: knowing("client", "s3cret"), Dial: tap.dial}, "server")
	for _, addr := range []string{earlier.Listener.Addr().String(), current, earlier.Listener.Addr().String(), current} {
		tap.begin(addr)
		if err := c.Ask(within(t, testPatience), "question", private, nil); err != nil {
			t.Fatal(err)
		}
		if readable := strings.Contains(tap.text(), private); readable != (addr != current) {
			t.Errorf("the call is readable: %t; the server can encrypt: %t", readable, addr == current)
		}
		c.http.CloseIdleConnections()
	}
}

func TestRefusesAnEarlierReleaseWithAnotherSecret(t *testing.T) {
	t.Parallel()
	earlier := earlierRelease(t, "another")
	defer earlier.Close()
	c := dialled(t, ClientConfig{Self: knowing("client", "s3cret")}, earlier.Listener.Addr().String())
	if err := c.Ask(within(t, testPatience), "question", nil, nil); !errors.Is(err, ErrForeign) {
		t.Errorf("Ask = %v, want ErrForeign", err)
	}
}

func TestEarlierReleaseIsNamedWhenItRefusesADescendingScan(t *testing.T) {
	t.Parallel()
	refuses := &fakeNode{scan: func(context.Context, ScanRequest) (ScanPage, error) { return ScanPage{}, errMalformed }}
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, refuses, nil))
	for _, order := range []ScanOrder{ByKey, ByKeyDescending} {
		_, err := c.Scan(within(t, testPatience), ScanRequest{Until: 1, Ranges: kv.Ranges{{}}, Order: order, Limit: 10_000, Bytes: MaxPage})
		isExplained := errors.Is(err, feature.ErrDisabled) && strings.Contains(err.Error(), c.name+": the member runs 0.13.0")
		if isExplained != (order == ByKeyDescending) {
			t.Errorf("order %d: got %v", order, err)
		}
	}
}
