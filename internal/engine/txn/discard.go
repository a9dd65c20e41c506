package txn

import (
	"errors"

	"github.com/thunderdb/thunderdb/internal/data/collection"
)

// A background run that only reads can drop each inline collection once its reply is encoded, so that it does
// not hold both. It is then validated by the versions of its keys (freeze.go), because a merge needs the values.

var errDiscarded = errors.New("ERR internal error: a transaction needed a value that it had discarded; nothing was changed")

// InBackground reports whether the run has a private cache, from which it can discard values.
func (tx *Tx) InBackground() bool { return tx.background != nil }

// ReadOnly declares that the program neither writes nor blocks, and uses only keys that it has prefetched. It
// allows [Tx.Discard], and must be called before the first read.
func (tx *Tx) ReadOnly() { tx.reply.discards = tx.InBackground() }

// Discard drops an inline collection that the program will not use again, if the run holds much. It returns
// how many bytes are now free. They stay charged as Data, so the program can use them for its reply.
func (tx *Tx) Discard(key []byte) (freed int) {
	s := tx.w.cache.keys[string(key)]
	if !tx.reply.discards || s == nil || tx.w.cache.keyBytes <= tx.w.l.cfg.Memory.SmallBytes() {
		return 0
	}
	value := s.entry.Value
	if len(value) == 0 || collection.TypeOf(s.entry.ContentType) == collection.String || collection.IsStub(value) {
		return 0
	}
	delete(tx.reply.values, &value[0])
	s.entry.Value = nil
	s.discarded = true
	tx.reply.discarded = true
	return len(value)
}
