package command

import (
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// A flush in a job deletes a range of the transaction.

const (
	// MaxFlushKeys is how many keys a flush in a job may delete, and maxFlushBytes limits their values. It reads and claims them.
	MaxFlushKeys  = 20_000
	maxFlushBytes = 32 << 20

	// FlushAdvice ends the errors of a flush that cannot share a transaction.
	FlushAdvice = "send FLUSHDB or FLUSHALL by itself, outside MULTI"
)

func errFlushTooLarge() error {
	return kv.Refusal(fmt.Sprintf("EXECABORT Transaction discarded because of: a flush in a transaction can delete at most %d keys and %d MiB; %s",
		MaxFlushKeys, maxFlushBytes>>20, FlushAdvice))
}

// flushes returns the databases that a step flushes.
func (s *Step) flushes() (first, end namespace.ID) {
	switch s.Kind {
	case StepFlushDB:
		return s.DB, s.DB + 1
	case StepFlushAll:
		return 0, namespace.Databases
	}
	return 0, 0
}

// Flushes reports whether a step of the job flushes.
func (j *Job) Flushes() bool {
	return slices.ContainsFunc(j.Steps, func(s Step) bool { return s.Kind == StepFlushDB || s.Kind == StepFlushAll })
}

// flush runs a step that flushes. As outside a transaction, that causes no keyspace events.
func (h *host) flush(s Step) (resp.Value, error) {
	if h.view == nil {
		return resp.Value{}, ErrSecondKey
	}
	tx := h.view.tx
	first, end := s.flushes()
	slots := h.job.Slots
	entries, err := tx.Range(txn.Range{
		Keys:     namespace.StoredRanges(first, end, kv.Range{}),
		Only:     func(stored []byte) bool { return slots.HasKey(namespace.ClientKey(stored)) },
		MaxKeys:  MaxFlushKeys,
		MaxBytes: maxFlushBytes,
	})
	if errors.Is(err, txn.ErrRangeTooLarge) {
		tx.Abort(errFlushTooLarge())
	}
	for _, e := range entries {
		tx.Delete(e.Key)
	}
	for db := first; db < end; db++ {
		h.listings.flushed[db] = true
	}
	return resp.OK(), tx.Err()
}

// hasFlushed reports whether the run has flushed all keys of a scope, so that only its own writes are there.
func (h *host) hasFlushed(db namespace.ID, scope Scope) bool {
	return h.listings.flushed[db] && scope.slots == h.job.Slots
}
