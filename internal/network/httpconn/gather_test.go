package httpconn

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
)

// writeCounter is a listener that counts the writes to its connections.
type writeCounter struct {
	net.Listener
	writes atomic.Int32
}

func (l *writeCounter) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return countedConn{Conn: conn, writes: &l.writes}, err
}

type countedConn struct {
	net.Conn
	writes *atomic.Int32
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestWholeResponseTakesOneWrite(t *testing.T) {
	t.Parallel()
	body := bytes.Repeat([]byte("0123456789"), 1200)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		if err := Of(r).WriteWhole(w, body, make([]byte, 32<<10)); err != nil {
			t.Error(err)
		}
	}))
	counter := &writeCounter{Listener: server.Listener}
	server.Listener = Listener{Listener: counter}
	server.Config.ConnContext = NewContext
	server.Config.ConnState = func(conn net.Conn, state http.ConnState) { conn.(*Conn).Follow(state) }
	server.Start()
	defer server.Close()
	conn, err := net.Dial("tcp", counter.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	responses := bufio.NewReader(conn)
	for _, test := range []struct {
		method string
		want   []byte
	}{{http.MethodGet, body}, {http.MethodHead, nil}, {http.MethodGet, body}} {
		request := httptest.NewRequest(test.method, "/", nil)
		if err := request.Write(conn); err != nil {
			t.Fatal(err)
		}
		response, err := http.ReadResponse(responses, request)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if writes := counter.writes.Swap(0); err != nil || !bytes.Equal(got, test.want) || writes != 1 {
			t.Errorf("%s: got %d bytes in %d writes and %v, want %d in one", test.method, len(got), writes, err, len(test.want))
		}
	}
}
