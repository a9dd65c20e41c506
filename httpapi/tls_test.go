package httpapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/node"
)

// byTLS returns the TLS of a node.
func byTLS(t *testing.T) *tlsconn.TLS {
	t.Helper()
	d := tlsconn.CertDir(t.TempDir())
	if err := d.MakeCA(); err != nil {
		t.Fatal(err)
	}
	if err := d.MakeNode("node", nil); err != nil {
		t.Fatal(err)
	}
	byTLS, err := tlsconn.New(tlsconn.Config{Files: d.Files("node"), Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	return byTLS
}

// anyServer is how a client speaks TLS to whoever answers.
var anyServer = &tls.Config{InsecureSkipVerify: true}

// A client that pauses for longer than the server looks away gets all of its answer, by TLS
// too, which cannot try a write again.
func TestSlowReaderByTLS(t *testing.T) {
	t.Parallel()
	f, protected := newFake(t), byTLS(t)
	value := strings.Repeat("v", 1<<20)
	synctest.Test(t, func(t *testing.T) {
		s := f.serve(t, Config{})
		ask(s, "PUT", "/v1/kv/k", value)
		l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx, protected.Clients(l)) }()
		here, there := net.Pipe()
		l.conns <- here
		c := tls.Client(there, anyServer)
		if resp, _ := exchangeRaw(t, c, bufio.NewReader(c), "GET /livez HTTP/1.1\r\nHost: n\r\n\r\n"); resp.StatusCode != 200 {
			t.Fatal(resp.Status)
		}
		time.Sleep(50 * time.Second) // so that the deadline of that answer falls into the next
		if _, err := io.WriteString(c, "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, len(value)/2)
		if _, err := io.ReadFull(c, answer); err != nil {
			t.Fatal(err)
		}
		time.Sleep(25 * time.Second)
		rest, err := io.ReadAll(c)
		if _, body, _ := strings.Cut(string(answer)+string(rest), "\r\n\r\n"); err != nil || body != value {
			t.Errorf("%d bytes, %v", len(body), err)
		}
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// An answer that breaks does not end as if it were complete, also where only the end of the
// connection ends it.
func TestExportFailsByTLS(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	f.fill("", 2500)
	f.list = func(req node.ListRequest) error {
		if req.Cursor != "" {
			return errUnavailableForTest
		}
		return nil
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx, byTLS(t).Clients(l)) }()
	c, err := tls.Dial("tcp", l.Addr().String(), anyServer)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "GET /v1/export HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(c); err == nil {
		t.Errorf("it ends after %d bytes as if it were complete", len(body))
	}
	stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
