package peer

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

func TestUnusedConnectionIsClosedBeforeThePeerClosesIt(t *testing.T) {
	t.Parallel()
	for _, used := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			defer far.Close()
			go io.Copy(io.Discard, far)
			transport := newTransport(func(context.Context, string) (net.Conn, error) { return near, nil }, time.Second)
			conn, err := transport.DialContext(t.Context(), "tcp", "peer:1")
			if err != nil {
				t.Fatal(err)
			}
			if used {
				conn.Write([]byte("request"))
			}
			<-time.After(timelimit.Of(readHeaderTimeout) * 3 / 4)
			if _, err := conn.Write([]byte("request")); used != (err == nil) {
				t.Errorf("a write after a pause, with used=%t: %v; want success exactly if the connection was used", used, err)
			}
		})
	}
}
