package gate

import (
	"testing"
	"testing/synctest"
)

func TestGateClosesOnce(t *testing.T) {
	t.Parallel()
	var g Gate
	if !g.Enter() {
		t.Fatal("an open gate lets nobody in")
	}
	g.Leave()
	if !g.Close() || g.Close() {
		t.Error("not the first to close it is told so")
	}
	if g.Enter() {
		t.Error("a closed gate lets somebody in")
	}
}

func TestWaitForCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		g.Enter()
		g.Enter()
		waited := false
		go func() {
			g.Close()
			waited = true
		}()
		g.Leave()
		synctest.Wait()
		if waited {
			t.Error("it did not wait for the second call")
		}
		g.Leave()
		synctest.Wait()
		if !waited {
			t.Error("it waits for nobody")
		}
	})
}
