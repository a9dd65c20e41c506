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

// byTLS returns a node's TLS configuration, with a new CA and certificate.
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

// anyServer is a client configuration that accepts any server's certificate.
var anyServer = &tls.Config{InsecureSkipVerify: true}

// The client pauses for longer than the server waits between checks of a write. TLS cannot retry a write that timed
// out.
func TestTLSClientThatPausesGetsTheWholeResponse(t *testing.T) {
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
			t.Fatalf("GET /livez: got %s, want 200", resp.Status)
		}
		time.Sleep(50 * time.Second) // The write deadline of that response then expires during the next one.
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
			t.Errorf("GET with a pause: got %d bytes, %v; want the value of %d bytes", len(body), err, len(value))
		}
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// In HTTP/1.0, only the closing of the connection marks the end of the response.
func TestFailedExportOverTLSDoesNotLookComplete(t *testing.T) {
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
		t.Errorf("the failed export ended cleanly after %d bytes, want a read error", len(body))
	}
	stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
