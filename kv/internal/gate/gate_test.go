package gate

import (
	"testing"
	"testing/synctest"
)

func TestGateClosesOnce(t *testing.T) {
	t.Parallel()
	var g Gate
	if !g.Enter() {
		t.Fatal("Enter of an open gate = false; want true")
	}
	g.Leave()
	if !g.Close() || g.Close() {
		t.Error("Close must return true the first time and false the second time")
	}
	if g.Enter() {
		t.Error("Enter of a closed gate = true; want false")
	}
}

func TestCloseWaitsForCallsInProgress(t *testing.T) {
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
			t.Error("Close returned while the second call was in progress")
		}
		g.Leave()
		synctest.Wait()
		if !waited {
			t.Error("Close still blocks after all calls have left")
		}
	})
}
