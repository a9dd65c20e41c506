package service

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/top"
	"github.com/thunderdb/thunderdb/txn"
)

// This file tells package top about the session's requests. The front end names a request with Begin, and the
// session adds its first key and script.

// observedRequest reports a session's current request, and samples of its keys, to a monitor.
type observedRequest struct {
	top.Request
	monitor *top.Monitor
	began   time.Time // It is set if Session.Close ends the request.
	called  bool      // The request has called the node.
	flight  top.Flight
}

// depart lists the request as in progress until arrive.
func (r *observedRequest) depart() { r.monitor.Depart(&r.flight, &r.Request) }

func (r *observedRequest) arrive() { r.monitor.Arrive(&r.flight) }

// Begin starts a request. The caller fills in the result, and calls End unless it calls Timed.
func (s *Session) Begin() *top.Request {
	r := &s.request.Request
	r.DB = s.DB
	r.Header = s.Header
	if s.room.Conn != nil {
		r.Conn = s.room.Conn
	}
	return r
}

// Timed starts a request that ends with the session. method is empty except for HTTP.
func (s *Session) Timed(method, name string) {
	r := s.Begin()
	r.Method = method
	r.Name = name
	s.request.began = time.Now()
}

// End ends a request that took this long, not counting the time for which it was blocked.
func (s *Session) End(took time.Duration) {
	cost := top.Cost{Took: took, Called: s.request.called}
	cost.Times, cost.AtExecutor = s.work.holder.TakeTimes()
	if s.request.Name != "" {
		s.Top.Record(&s.request.Request, &cost)
	}
	s.request.Request = top.Request{}
	s.request.called = false
}

func (r *observedRequest) noteKey(db namespace.ID, key []byte) {
	if r.Key == nil && db != namespace.Internal {
		r.DB = db
		r.Key = key
	}
}

// noteOps samples the keys of operations.
func (r *observedRequest) noteOps(ops []kv.Op) {
	if r.Key == nil {
		r.noteKey(namespace.Split(ops[0].Key))
	}
	for i, step := r.monitor.Stride(); i < len(ops); i += step {
		if db, key := namespace.Split(ops[i].Key); db != namespace.Internal {
			r.monitor.Sample(db, key, step)
		}
	}
}

// noteSteps samples the keys that the steps of a job declare.
func (r *observedRequest) noteSteps(steps []command.Step) {
	first, stride := r.monitor.Stride()
	for i := range steps {
		step := &steps[i]
		sampled := i%stride == first
		if !sampled && r.Key != nil {
			continue
		}
		keys := command.Keys{CountAt: 1} // of a script
		if step.Kind == command.StepError || step.Kind == command.StepFlushDB || step.Kind == command.StepFlushAll {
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
			r.noteKey(step.DB, key)
			if !sampled || n == maxSampledKeys {
				break
			}
			r.monitor.Sample(step.DB, key, stride)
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
	expired := w.Waiter.Expired()
	w.flight.Blocked.Store(true)
	return expired
}

// sample counts one operation on a stored key.
func (r *observedRequest) sample(stored []byte) {
	if first, step := r.monitor.Stride(); first == 0 {
		db, key := namespace.Split(stored)
		r.monitor.Sample(db, key, step)
	}
}

// countRequest adds a call for keys to Engines.Requests.
func (s *Session) countRequest() {
	if s.Requests != nil && !s.forStatus {
		s.Requests.Add(1)
	}
}
