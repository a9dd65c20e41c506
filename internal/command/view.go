package command

import (
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

// view is the Keyspace of one database in a transaction.
type view struct {
	tx *txn.Tx
	db namespace.ID
	// grant limits the keys that a command derives from its data, as SORT does. It may be nil.
	grant *auth.Grant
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

func (v *view) Set(key []byte, e kv.Entry) { v.tx.Set(v.db.Key(key), e) }
func (v *view) Delete(key []byte)          { v.tx.Delete(v.db.Key(key)) }
func (v *view) Selected() namespace.ID     { return v.db }

func (v *view) In(db namespace.ID) Keyspace { return &view{v.tx, db, v.grant} }

func (v *view) Now() int64              { return v.tx.Now() }
func (v *view) Pages() collection.Pages { return v.tx.Pages() }
func (*view) Random(n int) int          { return rand.IntN(n) }

// Reserve has nothing to wait for: the executor runs one command at a time, within maxTemporary.
func (*view) Reserve(int) error { return nil }

// waitingView is the Keyspace of a job whose only command may block.
type waitingView struct {
	*view
	job *job
}

func (w waitingView) Block(keys, args [][]byte) {
	stored := make([][]byte, len(keys))
	for i, key := range keys {
		stored[i] = w.db.Key(key)
	}
	again := *w.job
	again.steps = []step{{kind: stepCommand, db: w.db, args: args}}
	w.tx.Block(stored, again.encode())
}

func (w waitingView) Woken() bool { return w.tx.Woken() }
