package httpconn

import (
	"testing"
	"time"
)

// A client that moves while somebody looks has not stood still.
func TestMovingIsNotStalled(t *testing.T) {
	t.Parallel()
	c, _ := pipe(t)
	c.writes.Store(1)
	moved, stop := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(moved)
		for {
			select {
			case <-stop:
				return
			default:
				c.lastProgress.Store(0)
			}
		}
	}()
	begin := time.Now()
	for range 5_000_000 {
		if c.Stalled(begin.Add(-time.Second)) {
			t.Error("it would be cut off")
			break
		}
	}
	close(stop)
	<-moved
}
