package origin

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/txn/format"
)

const frameTime = 4 * time.Millisecond

// slowExecutor answers each frame after frameTime.
type slowExecutor struct {
	t      *testing.T
	client *Client
	// sent is signalled when a frame with requests arrives, and frames counts those.
	sent   chan struct{}
	frames int
}

func startSlowExecutor(t *testing.T) *slowExecutor {
	e := &slowExecutor{t: t, client: newTestClient(), sent: make(chan struct{}, 1)}
	e.client.Node = remote{executor: e.serve}
	var running sync.WaitGroup
	running.Go(func() { e.client.At(0).Run(t.Context()) })
	t.Cleanup(running.Wait)
	return e
}

func (e *slowExecutor) serve(f *format.Frame) format.Reply {
	reply := format.Reply{Executor: "executor"}
	for _, r := range f.Requests {
		reply.Results = append(reply.Results, format.Result{ID: r.ID})
	}
	if len(f.Requests) > 0 {
		e.frames++
		sleep.Wake(e.sent)
		time.Sleep(frameTime)
	}
	return reply
}

func (e *slowExecutor) call() {
	if _, err := e.client.Do(e.t.Context(), Request{Program: "write"}); err != nil {
		e.t.Error(err)
	}
}

// callInTurns makes each call while the previous one is in flight, so that none arrives during a wait.
func (e *slowExecutor) callInTurns(calls int) {
	var running sync.WaitGroup
	for range calls {
		running.Go(e.call)
		<-e.sent
	}
	running.Wait()
}

func TestOriginStopsWaitingForCallersThatNeverCome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const calls = 200
		e := startSlowExecutor(t)
		began := time.Now()
		e.callInTurns(calls)
		waited := time.Since(began) - calls*frameTime
		if waits := waited / Brief(frameTime); waits > calls/10 {
			t.Errorf("%d of %d frames have waited", waits, calls)
		}
	})
}

func TestOriginWaitsAgainOnceCallersReturn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const callers, calls = 8, 100
		e := startSlowExecutor(t)
		e.callInTurns(1000)
		e.frames = 0
		var running sync.WaitGroup
		for caller := range callers {
			running.Go(func() {
				for range calls {
					time.Sleep(time.Duration(1+caller) * frameTime / 100)
					e.call()
				}
			})
		}
		running.Wait()
		if e.frames > calls+maxSkippedWaits { // Without any waits, the callers would form two groups that take turns.
			t.Errorf("%d calls of each caller took %d frames", calls, e.frames)
		}
	})
}
