package command

import (
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/internal/watch/notify"
	"github.com/thunderdb/thunderdb/kv"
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

// viewKeys has the optional methods that handlers look for in a view. A wrapper of a view must keep them all.
type viewKeys interface {
	Databases
	Paged
	loggingKeys
	quietKeys
	transactionKeys
}

var (
	_ viewKeys = (*view)(nil)
	_ viewKeys = waitingView{}
	_ viewKeys = scriptView{}
)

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

func (v *view) events() *eventLog      { return v.log }
func (v *view) Selected() namespace.ID { return v.db }

func (v *view) In(db namespace.ID) Keyspace { return &view{v.tx, db, v.grant, v.log, v.replied} }

func (v *view) Now() int64              { return v.tx.Now() }
func (v *view) Pages() collection.Pages { return v.tx.Pages() }
func (*view) Random(n int) int          { return rand.IntN(n) }

func (v *view) Reserve(bytes int) error { return v.tx.Use(work.Scratch, bytes) }

// transactionKeys is a view, or a Keyspace that wraps one.
type transactionKeys interface{ transaction() *view }

func (v *view) transaction() *view { return v }

// viewOf returns the view behind a Keyspace, or nil outside the executor.
func viewOf(ks Keyspace) *view {
	if t, ok := ks.(transactionKeys); ok {
		return t.transaction()
	}
	return nil
}

func (v *view) Quietly(f func()) { v.tx.Quietly(f) }

// waitingView is the Keyspace of a job whose only command may block.
type waitingView struct {
	*view
	job *Job
}

var _ Waiter = waitingView{}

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
