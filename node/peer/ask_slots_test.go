package peer

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestConcurrentScansOpenOnlyAsManyConnectionsAsAreKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		refuse := make(chan struct{})
		c := dialled(t, ClientConfig{Dial: func(context.Context, string) (net.Conn, error) {
			dials.Add(1)
			<-refuse
			return nil, net.ErrClosed
		}}, "127.0.0.1:1")
		var scans sync.WaitGroup
		for range 5 * idleConns {
			scans.Go(func() { c.Scan(t.Context(), ScanRequest{}) })
		}
		synctest.Wait()
		if got := dials.Load(); got < 2 || got > idleConns {
			t.Errorf("%d connections are being opened, want 2 to %d", got, idleConns)
		}
		close(refuse)
		scans.Wait()
	})
}
