package delayproxy

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestTakesARoundTrip(t *testing.T) {
	t.Parallel()
	const roundTrip = 50 * time.Millisecond
	target, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	go http.Serve(target, http.NotFoundHandler())
	proxy, err := Start("127.0.0.1:0", target.Addr().String(), roundTrip)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()

	began := time.Now()
	response, err := http.Get("http://" + proxy.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); response.StatusCode != http.StatusNotFound || took < roundTrip {
		t.Errorf("got %s after %v, want 404 after at least %v", response.Status, took, roundTrip)
	}
}

func TestDelaysOfSeveralWritesOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		received, to := io.Pipe()
		began := time.Now()
		go copyDelayed(to, io.MultiReader(strings.NewReader("a"), strings.NewReader("b")), time.Second)
		got, err := io.ReadAll(received)
		if took := time.Since(began); string(got) != "ab" || took != time.Second {
			t.Errorf("got %q, %v after %v, want ab after 1s", got, err, took)
		}
	})
}
