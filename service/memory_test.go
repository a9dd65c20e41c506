package service

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/kv"
)

// openAfterWait returns the session of a request with a timeout of 500 ms, which has waited for its memory.
func openAfterWait(t *testing.T, n Node, wait time.Duration) *Session {
	t.Helper()
	memory := budget.New(1 << 20)
	memory.TryAcquire(memory.Size())
	time.AfterFunc(wait, func() { memory.Release(memory.Size()) })

	service := newService(n, memory)
	room := new(clientmem.Room)
	arrival := time.Now()
	if !service.Memory.Take(t.Context(), room, 100<<10) {
		t.Fatal("the request got no memory")
	}
	s := service.Open(t.Context(), room, auth.Cluster)
	t.Cleanup(s.Close)
	s.Limit(arrival, 500*time.Millisecond)
	return s
}

func TestWriteIsRefusedIfItsMemoryComesTooLate(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		verb kv.Verb
		wait time.Duration
		want error
	}{
		"in time":                  {kv.Put, 400 * time.Millisecond, nil},
		"just before the deadline": {kv.Put, 499 * time.Millisecond, ErrMemory},
		"after the deadline":       {kv.Put, 600 * time.Millisecond, ErrMemory},
		"a read has its own time":  {kv.Get, 600 * time.Millisecond, kv.ErrNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newFakeNode(t)
				s := openAfterWait(t, n, test.wait)
				err := s.Do(&kv.Op{Verb: test.verb, Entry: kv.Entry{Key: []byte("k")}}).Err
				if !errors.Is(err, test.want) {
					t.Errorf("got %v, want %v", err, test.want)
				}
				if _, stored := n.Entries["k"]; stored != (test.want == nil) {
					t.Errorf("stored: %v", stored)
				}
			})
		})
	}
}

func TestTransactionIsRefusedIfItsMemoryComesTooLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openAfterWait(t, newFakeNode(t), 600*time.Millisecond)
		rename := callOf("RENAME a b")
		_, err := s.Run(Executor, &Job{Data: rename.Data, Args: rename.Args}, nil)
		if err == nil || !strings.HasPrefix(err.Error(), "OOM ") || s.Unrepeatable {
			t.Errorf("got %v, want OOM; unrepeatable: %v", err, s.Unrepeatable)
		}
	})
}
