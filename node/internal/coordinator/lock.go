package coordinator

import (
	"context"
	"fmt"
	"math/bits"
	"sync"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
)

// stripes is the number of locks that a node's keys share.
const stripes = keyhash.Stripes

// keyLocks serializes the writes of a key on this coordinator, so that what a write has read stays valid
// until it is applied. A holder may wait for replicas, so a wait for a lock ends with its context.
type keyLocks struct {
	locks [stripes]chan struct{} // Each has a capacity of one, and is full while it is held.
	gates [stripes]sync.Mutex    // See lockOne.
}

func newKeyLocks() *keyLocks {
	l := new(keyLocks)
	for i := range l.locks {
		l.locks[i] = make(chan struct{}, 1)
	}
	return l
}

func stripeOf(key []byte) uint16 { return keyhash.Stripe(key) }

// stripeSet has one bit for each stripe.
type stripeSet [stripes / 64]uint64

func (s *stripeSet) add(stripe uint16) { s[stripe/64] |= 1 << (stripe % 64) }

func (s *stripeSet) addAll(list []uint16) {
	for _, stripe := range list {
		s.add(stripe)
	}
}

func (s *stripeSet) hasAny(list []uint16) bool {
	for _, stripe := range list {
		if s[stripe/64]&(1<<(stripe%64)) != 0 {
			return true
		}
	}
	return false
}

func (s *stripeSet) addSet(other *stripeSet) {
	for i := range s {
		s[i] |= other[i]
	}
}

func (s *stripeSet) removeSet(other *stripeSet) {
	for i := range s {
		s[i] &^= other[i]
	}
}

// heldKey is a lock that lockOne has taken.
type heldKey struct {
	lock chan struct{}
	gate *sync.Mutex // It is nil unless the gate is held too.
}

func (h heldKey) unlock() {
	<-h.lock
	if h.gate != nil {
		h.gate.Unlock()
	}
}

// lockOne locks a key. After an error, which is ctx's, nothing is locked. brief says that the write will
// wait for no disk or replica.
//
// A channel hands its lock over in order, so once a queue has formed, every write of a hot key parks. Brief
// writes therefore contend for a mutex first, which lets a running goroutine overtake the others.
func (l *keyLocks) lockOne(ctx context.Context, key []byte, brief bool) (heldKey, error) {
	if ctx.Err() != nil {
		return heldKey{}, lockError(ctx)
	}
	stripe := stripeOf(key)
	lock := l.locks[stripe]
	if brief {
		gate := &l.gates[stripe]
		gate.Lock()
		select {
		case lock <- struct{}{}:
			return heldKey{lock: lock, gate: gate}, nil
		default:
			gate.Unlock() // The wait may be long, and must end with ctx.
		}
	}
	return heldKey{lock: lock}, acquire(ctx, lock)
}

// lockAll locks the keys of all operations, in an order that cannot deadlock. After an error, which is
// ctx's, nothing is locked.
func (l *keyLocks) lockAll(ctx context.Context, ops []kv.Op) (unlock func(), err error) {
	if ctx.Err() != nil {
		return nil, lockError(ctx)
	}
	var wanted, held stripeSet
	for i := range ops {
		wanted.add(stripeOf(ops[i].Key))
	}
	unlock = func() {
		for i, word := range held {
			for ; word != 0; word &= word - 1 {
				<-l.locks[i*64+bits.TrailingZeros64(word)]
			}
		}
	}
	for i, word := range wanted {
		for ; word != 0; word &= word - 1 {
			bit := bits.TrailingZeros64(word)
			if err := acquire(ctx, l.locks[i*64+bit]); err != nil {
				unlock()
				return nil, err
			}
			held[i] |= 1 << bit
		}
	}
	return unlock, nil
}

// acquire takes a lock, or returns ctx's error. It calls ctx.Done only if it has to wait.
func acquire(ctx context.Context, lock chan struct{}) error {
	select {
	case lock <- struct{}{}:
		return nil
	default:
	}
	select {
	case lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return lockError(ctx)
	}
}

func lockError(ctx context.Context) error {
	return fmt.Errorf("wait for other writes of the key: %w", ctx.Err())
}
