package service

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/top"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// This file tells package top about the session's requests. The front end names a request with Begin, and the
// session adds its first key and script.

// observed is the current request.
type observed struct {
	top.Request
	began  time.Time // set if Close ends it
	called bool      // it has called the node
	flight top.Flight
}

// Begin starts a request. The caller fills in the result, and calls End unless it calls Timed.
func (s *Session) Begin() *top.Request {
	r := &s.request.Request
	if r.DB = s.DB; s.usage.room.Conn != nil {
		r.Conn = s.usage.room.Conn
	}
	return r
}

// Timed starts a request that ends with the session. method is empty except for HTTP.
func (s *Session) Timed(method, name string) {
	r := s.Begin()
	r.Method, r.Name, s.request.began = method, name, time.Now()
}

// End ends a request that took this long, not counting the time for which it was blocked.
func (s *Session) End(took time.Duration) {
	cost := top.Cost{Took: took, Called: s.request.called}
	if cost.Times, cost.AtExecutor = s.usage.results.TakeTimes(); s.request.Name != "" {
		s.Top.Record(&s.request.Request, &cost)
	}
	s.request.Request, s.request.called = top.Request{}, false
}

// waitsForMemory starts a wait for memory, during which the request does not count as in flight.
func (s *Session) waitsForMemory() (over func()) {
	began := time.Now()
	s.InFlight.Add(-1)
	s.Top.MemoryWaits.Add(1)
	return func() {
		s.InFlight.Add(1)
		s.Top.MemoryWaits.Add(-1)
		s.results().Spend(work.Times{Memory: time.Since(began)})
	}
}

func (s *Session) noteKey(db namespace.ID, key []byte) {
	if s.request.Key == nil && db != namespace.Internal {
		s.request.DB, s.request.Key = db, key
	}
}

// noteOps samples the keys of operations.
func (s *Session) noteOps(ops []kv.Op) {
	if s.request.Key == nil {
		s.noteKey(namespace.Split(ops[0].Key))
	}
	for i, step := s.Top.Stride(); i < len(ops); i += step {
		if db, key := namespace.Split(ops[i].Key); db != namespace.Internal {
			s.Top.Sample(db, key, step)
		}
	}
}

// noteSteps samples the keys that the steps of a job declare.
func (s *Session) noteSteps(steps []command.Step) {
	first, stride := s.Top.Stride()
	for i := range steps {
		step, sampled := &steps[i], i%stride == first
		if !sampled && s.request.Key != nil {
			continue
		}
		keys := command.Keys{CountAt: 1} // of a script
		if step.Kind == command.StepError {
			continue
		} else if step.Kind == command.StepCommand {
			row, err := callable().Find(step.Args)
			if err != nil {
				continue
			}
			keys = row.Keys
		}
		n := 0
		for key := range keys.Of(step.Args) {
			if s.noteKey(step.DB, key); !sampled || n == maxSampledKeys {
				break
			}
			s.Top.Sample(step.DB, key, stride)
			n++
		}
	}
}

// maxSampledKeys bounds the cost of sampling one command.
const maxSampledKeys = 64

// flyingWaiter marks its request as blocked.
type flyingWaiter struct {
	txn.Waiter
	flight *top.Flight
}

func (w flyingWaiter) Expired() <-chan struct{} {
	w.flight.Blocked.Store(true)
	return w.Waiter.Expired()
}

// sample counts one operation on a stored key.
func (s *Session) sample(stored []byte) {
	if first, step := s.Top.Stride(); first == 0 {
		db, key := namespace.Split(stored)
		s.Top.Sample(db, key, step)
	}
}
