package watch

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// jumping is a node whose clock can jump ahead, which is how a process sees that it was paused.
type jumping struct {
	*single
	ahead atomic.Int64 // milliseconds
}

func (n *jumping) Now() int64 { return n.single.Now() + n.ahead.Load() }

func TestWatchSurvivesAPauseOfItsNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &jumping{single: newSingle(t)}
		n.hub.Attach(n)
		w := n.watchAll(t)
		defer w.Close()
		time.Sleep(3 * time.Second)
		n.ahead.Store(time.Minute.Milliseconds())
		time.Sleep(30 * time.Second)
		e := n.entry("k", []byte("v"))
		n.commit(e)
		n.hub.Committed(&e)
		if !puts(t, w)["k"] {
			t.Error("the write after the pause was not reported")
		}
	})
}
