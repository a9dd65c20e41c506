package session

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/txn/format"
)

func TestExecutorDoesNotCountItsOwnPauseAsSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := NewTable("n1")
		c.session(1)
		time.Sleep(2 * format.SessionTimeout)
		periods := 0
		for ; len(c.sessions) > 0; periods++ {
			c.Expire()
		}
		if silence := time.Duration(periods) * format.Period; silence != format.SessionTimeout+format.Period {
			t.Errorf("the session was dropped after %v of running time", silence)
		}
	})
}

func TestOnlyALocalOriginGetsALargeResultWhole(t *testing.T) {
	t.Parallel()
	kept := keptResult{Result: format.Result{ID: 1, Data: make([]byte, 2*replyBytes)}}
	for local, want := range map[bool]format.Status{true: format.StatusDone, false: format.StatusPart} {
		s := &Session{results: map[uint64]keptResult{1: kept}}
		if got := s.reply("n1", &Exchange{Frame: new(format.Frame), local: local}).Results; len(got) != 1 || got[0].Status != want {
			t.Errorf("local is %t: got %d results, want one of status %d", local, len(got), want)
		}
	}
}

// arrive sends a table a frame with one request, and returns the request and the frame's exchange.
func arrive(t *testing.T, table *Table) (*Request, *Exchange) {
	t.Helper()
	frame := &format.Frame{Session: 1, Token: table.session(1).Token, Number: 1, Requests: []format.Request{{ID: 7}}}
	x := NewExchange(t.Context(), frame, false)
	if !table.Accept(x) {
		t.Fatal("the frame was ignored")
	}
	return table.Queue()[0], x
}

// testRun records whether it was finished.
type testRun struct{ finished bool }

func (r *testRun) Finish() { r.finished = true }

func TestFrameWaitsOnlyForArrivedRequestsAndCancelEndsAnyState(t *testing.T) {
	t.Parallel()
	for state, enter := range map[State]func(*Table, *Request, Run){
		Arrived:      func(*Table, *Request, Run) {},
		Queued:       func(table *Table, r *Request, _ Run) { table.Park(r); table.Unpark() },
		Parked:       func(table *Table, r *Request, _ Run) { table.Park(r) },
		InBackground: func(table *Table, r *Request, run Run) { table.Detach(r, run) },
		Blocked: func(table *Table, r *Request, _ Run) {
			table.Block(r, &Block{Keys: [][]byte{[]byte("k")}, Classes: []string{""}}, nil, 1)
		},
	} {
		table := NewTable("n1")
		r, x := arrive(t, table)
		run := new(testRun)
		enter(table, r, run)
		table.Prune()
		table.AnswerFrames()
		if answered := x.reply != nil; r.State() != state || answered == (state == Arrived) {
			t.Errorf("%v: the request is %v, and its frame is answered: %t", state, r.State(), answered)
		}

		table.Cancel(r.Session, r.ID)
		queue := table.Queue()
		if len(queue) != 1 || !errors.Is(queue[0].Err, format.ErrUnblocked) || queue[0].State() != Arrived {
			t.Errorf("%v: after Cancel, the queue has %d requests, and not only the failure", state, len(queue))
		}
		if len(table.parked) > 0 || table.CountAwaited() > 0 || run.finished != (state == InBackground) {
			t.Errorf("%v: after Cancel, %d are parked, %d keys are awaited, and the run is finished: %t", state, len(table.parked), table.CountAwaited(), run.finished)
		}
	}
}
