package command

import (
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

// view is the Keyspace of one database in a transaction.
type view struct {
	tx *txn.Tx
	db namespace.ID
	// grant limits the keys that a command derives from its data, as SORT does. It may be nil.
	grant *auth.Grant
	log   *eventLog
	// replied is the memory that the replies of earlier commands take beyond that of discarded values.
	replied int
}

func (v *view) Get(key []byte) *kv.Entry {
	if len(key) == 0 || len(key) > MaxKey {
		return nil
	}
	if v.grant != nil {
		if err := v.grant.CheckKey(key); err != nil {
			v.tx.Abort(Rejection(err))
			return nil
		}
	}
	return v.tx.Get(v.db.Key(key))
}

func (v *view) Set(key []byte, e kv.Entry) {
	stored := v.db.Key(key)
	if v.log != nil {
		if at := v.tx.Expired(stored); at != 0 {
			v.log.Add(notify.Expiry(stored, at))
		}
		v.log.wrote(stored, v.tx.Get(stored), &e, v.Now())
	}
	v.tx.Set(stored, e)
}

func (v *view) Delete(key []byte) {
	stored := v.db.Key(key)
	if v.log != nil {
		v.log.wrote(stored, v.tx.Get(stored), nil, v.Now())
	}
	v.tx.Delete(stored)
}

func (v *view) events() *eventLog  { return v.log }
func (v *view) transaction() *view { return v }
func (*view) Waiter() Waiter       { return nil }
func (*view) inScript() bool       { return false }

// in returns the view of another database.
func (v *view) in(db namespace.ID) *view { return &view{v.tx, db, v.grant, v.log, v.replied} }

func (v *view) Now() int64              { return v.tx.Now() }
func (v *view) Pages() collection.Pages { return v.tx.Pages() }
func (*view) Random(n int) int          { return rand.IntN(n) }

func (v *view) Reserve(bytes int) error { return v.tx.Use(work.Scratch, bytes) }

// waitingView is the Keyspace of a job whose only command may block.
type waitingView struct {
	*view
	job *Job
}

func (w waitingView) Waiter() Waiter { return w }

func (w waitingView) Block(keys [][]byte, classes []string, args [][]byte) {
	stored := make([][]byte, len(keys))
	for i, key := range keys {
		stored[i] = w.db.Key(key)
	}
	again := *w.job
	again.Steps = []Step{{Kind: StepCommand, DB: w.db, Args: args}}
	w.tx.Block(&txn.Block{Keys: stored, Classes: classes, Args: again.encode()})
}

func (w waitingView) Woken() bool { return w.tx.Woken() }
