package httpconn

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// serveSkipping serves /skip with SkipWatch, echoing the body. Other paths report on left when
// their client has disconnected.
func serveSkipping(t *testing.T) (client net.Conn, left chan struct{}) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	left = make(chan struct{})
	server := &http.Server{
		ReadHeaderTimeout: time.Hour, ConnContext: NewContext,
		ConnState: func(c net.Conn, state http.ConnState) { c.(*Conn).Follow(state) },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/skip" {
				<-r.Context().Done()
				close(left)
				return
			}
			Of(r).SkipWatch()
			body, _ := io.ReadAll(r.Body)
			_, _ = w.Write(body)
		}),
	}
	go server.Serve(Listener{Listener: l})
	t.Cleanup(func() { server.Close() })
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	client.SetDeadline(time.Now().Add(time.Minute))
	return client, left
}

func TestSkipWatchAffectsOneRequestOnly(t *testing.T) {
	t.Parallel()
	client, left := serveSkipping(t)
	responses := bufio.NewReader(client)
	for round := range 60 {
		var requests strings.Builder
		bodies := []string{"", "x", "", "abc"}[round%4:] // pipelined, but for the last case
		for _, body := range bodies {
			fmt.Fprintf(&requests, "PUT /skip HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		}
		io.WriteString(client, requests.String())
		for _, want := range bodies {
			resp, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
			got, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if err != nil || string(got) != want {
				t.Fatalf("round %d: got %q, %v; want %q", round, got, err, want)
			}
		}
	}
	io.WriteString(client, "GET /wait HTTP/1.1\r\nHost: h\r\n\r\n")
	client.Close()
	select {
	case <-left:
	case <-time.After(time.Minute):
		t.Error("a later request did not notice the disconnect")
	}
}
