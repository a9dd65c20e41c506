package peer

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// FuzzStranger sends arbitrary requests to a server, which must serve nothing without the secret.
func FuzzStranger(f *testing.F) {
	for _, request := range []string{
		"GET /v1/hello HTTP/1.1\r\nHost: x\r\nThunderdb-Challenge: A\r\n\r\nGET /v1/proof HTTP/1.1\r\nHost: x\r\nThunderdb-Proof: 00\r\n\r\n",
		"POST /v1/ask/question HTTP/1.1\r\nHost: x\r\nThunderdb-To: server\r\nThunderdb-Cluster: c\r\nThunderdb-Clock: 1\r\nThunderdb-Wall: 1\r\nContent-Length: 2\r\n\r\n{}",
		"POST /v1/scan HTTP/1.1\r\nHost: x\r\nThunderdb-To: server\r\nContent-Length: 0\r\n\r\n",
		"GET /v1/stream HTTP/1.1\r\nHost: x\r\nThunderdb-To: server\r\nThunderdb-Lane: 0\r\nConnection: Upgrade\r\nUpgrade: thunderdb-peer/3\r\n\r\n",
		"GET /v1/identify HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		f.Add([]byte(request))
	}
	f.Fuzz(func(t *testing.T, said []byte) {
		s := NewServer(ServerConfig{Self: knowing("server", "s3cret")}, &fakeNode{
			serve: func(context.Context, *Call) { t.Error("a call is served") },
			scan: func(context.Context, ScanRequest) (ScanPage, error) {
				t.Error("a scan is served")
				return ScanPage{}, nil
			},
		})
		s.cfg.Answers = Answers{"question": func(context.Context, json.RawMessage) (any, error) {
			t.Error("a question is answered")
			return nil, nil
		}}
		routes, in := s.routes(), bufio.NewReader(bytes.NewReader(said))
		ctx := withCaller(t.Context(), nil)
		for {
			r, err := http.ReadRequest(in)
			if err != nil {
				return
			}
			routes.ServeHTTP(httptest.NewRecorder(), r.WithContext(ctx))
			_, _ = io.Copy(io.Discard, r.Body)
		}
	})
}

// impostorConn is a connection to a server without the secret. The server answers the first request with
// helloReply, and accepts every later one. Each Write is one request, and a Read past its reply returns io.EOF.
type impostorConn struct {
	net.Conn
	helloReply []byte
	requests   int
	unread     bytes.Reader
}

func (c *impostorConn) Write(request []byte) (int, error) {
	c.requests++
	if c.requests == 1 {
		c.unread.Reset(c.helloReply)
	} else {
		c.unread.Reset([]byte("HTTP/1.1 204 No Content\r\n\r\n"))
	}
	return len(request), nil
}

func (c *impostorConn) Read(p []byte) (int, error) { return c.unread.Read(p) }

// FuzzImpostor sends arbitrary replies to a client, which must trust no server without the secret.
func FuzzImpostor(f *testing.F) {
	f.Add([]byte("HTTP/1.1 204 No Content\r\nThunderdb-From: server\r\nThunderdb-Challenge: A\r\nThunderdb-Proof: 00\r\n\r\n"))
	f.Add([]byte("HTTP/1.1 421 Misdirected Request\r\nContent-Length: 22\r\n\r\n{\"code\":10,\"text\":\"x\"}"))
	f.Fuzz(func(t *testing.T, said []byte) {
		pipe, _ := net.Pipe() // provides Close and the deadlines
		impostor := &impostorConn{Conn: pipe, helloReply: said}
		dial := func(context.Context, string) (net.Conn, error) { return impostor, nil }
		c := NewClient(ClientConfig{Self: knowing("client", "s3cret"), Dial: dial}, "server", "", 0)
		defer c.Close()
		if conn, err := c.dial(t.Context(), ""); err == nil {
			_ = conn.Close()
			t.Error("dial accepted a server that does not know the secret")
		}
		if impostor.requests != 1 {
			t.Errorf("the client sent %d requests, want only its challenge", impostor.requests)
		}
	})
}

func FuzzReadFrame(f *testing.F) {
	f.Add([]byte{0, 0, 0, 2, 'a', 'b', 0, 0, 0, 0})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, in []byte) {
		const limit = 1 << 10
		r := bufio.NewReader(bytes.NewReader(in))
		for rest := in; ; {
			whole := hasFrame(r)
			got, err := readFrame(r, nil, limit)
			size := limit + 1
			if len(rest) >= lengthSize {
				size = int(binary.BigEndian.Uint32(rest))
			}
			if there := size <= limit && len(rest) >= lengthSize+size; there != (err == nil) || whole && size <= limit && !there {
				t.Fatalf("readFrame(% x) = %d bytes, %v, and hasFrame = %t; want a complete frame: %t", rest, len(got), err, whole, there)
			}
			if err != nil {
				return
			}
			if !bytes.Equal(got, rest[lengthSize:lengthSize+size]) {
				t.Fatalf("readFrame(% x) = % x, want the %d bytes after the length", rest, got, size)
			}
			rest = rest[lengthSize+size:]
		}
	})
}
