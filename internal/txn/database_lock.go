package txn

import (
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn/format"
)

// A listing is no snapshot, so it can miss a value that transactions move between keys. A run that must find all keys
// of a database therefore locks that against the writes of other transactions before it lists them. Its origin has
// paused the other journals; see Config.Exclusive.
//
//  1. Safety depends on this lock. The run keeps it through its conflicts, and so needs only one listing.
//  2. Only one run has it at a time, and a run that waits for it holds no other lock.
//  3. Its holder overtakes the runs that wait for keys, because those may be waiting for the holder.

// Databases is a set of databases.
type Databases [namespace.Internal + 1]bool

// databaseLock is an executor's lock on whole databases. The zero value means that there is none.
type databaseLock struct {
	holder    *background
	databases Databases
}

// excludes reports whether a run other than g, which may be nil, has locked the database of a key.
func (l *databaseLock) excludes(key []byte, g *background) bool {
	return l.holder != nil && l.holder != g && l.databases[namespace.Of(key)]
}

// LockDatabases keeps other transactions from writing to some databases until the request has ended. Only a program in
// Config.Exclusive may call it, always with the same set. If isNew is set, the listings of earlier runs are not
// protected. An error aborts the run.
func (tx *Tx) LockDatabases(databases Databases) (isNew bool, err error) {
	if tx.w.journal != 0 {
		tx.Abort(format.ErrSpans)
	}
	g, err := tx.needBackground()
	if err != nil || g.locksDatabases {
		return false, err
	}
	tx.Abort(g.lockDatabases(databases))
	return g.locksDatabases, tx.err
}

// lockDatabases waits for the lock in a batch, so that the writers which the last holder has parked run first.
func (g *background) lockDatabases(databases Databases) error {
	lock := &g.e.backgrounds.databases
	err := g.callIfActive(func() {
		g.unlock()
		g.leaveQueue()
	})
	for err == nil && !g.locksDatabases {
		step := newStep(func(tx *Tx) {
			if lock.holder != nil {
				tx.Abort(errLocked)
			}
		})
		step.waitsForLocks = true
		if err := g.await(step); err != nil {
			return err
		}
		err = g.callIfActive(func() {
			if lock.holder == nil {
				*lock = databaseLock{holder: g, databases: databases}
				g.locksDatabases = true
			}
		})
	}
	return err
}

// releaseDatabases releases the lock, if the run has it, from the run's goroutine.
func (g *background) releaseDatabases() {
	if g.locksDatabases {
		g.locksDatabases = false
		_ = g.callIfActive(g.unlockDatabases) // Finish has released it otherwise.
	}
}

// unlockDatabases runs on the executor's goroutine.
func (g *background) unlockDatabases() {
	if lock := &g.e.backgrounds.databases; lock.holder == g {
		*lock = databaseLock{}
		g.e.sessions.Unpark()
	}
}
