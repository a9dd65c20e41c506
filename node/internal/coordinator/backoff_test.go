package coordinator

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
)

// slowAcceptor is the only replica of one key. A promise takes effect at once, but saving it takes saveTime.
type slowAcceptor struct {
	caspaxos.Offerer // It is nil, because MayOffer refuses.

	saveTime time.Duration

	mu       sync.Mutex // It guards promised.
	promised kv.Version
}

func (*slowAcceptor) MayOffer([]kv.Op) bool { return false }

func (a *slowAcceptor) Read(_ context.Context, ops []kv.Op) []kv.Result {
	return make([]kv.Result, len(ops))
}

func (a *slowAcceptor) PreVote(context.Context, []kv.Op) []error { return nil }

func (a *slowAcceptor) Prepare(_ context.Context, ops []kv.Op) caspaxos.Promises {
	a.mu.Lock()
	if a.promised.Compare(ops[0].Version) < 0 {
		a.promised = ops[0].Version
	}
	a.mu.Unlock()
	time.Sleep(a.saveTime)
	return a
}

func (a *slowAcceptor) Accept(_ context.Context, ops []kv.Op) []kv.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ops[0].Version.Compare(a.promised) < 0 {
		return []kv.Result{{Err: kv.ErrConflict}}
	}
	return []kv.Result{{}}
}

func (*slowAcceptor) Result(context.Context, int) kv.Result { return kv.Result{} }
func (*slowAcceptor) Floor(int) kv.Version                  { return kv.Version{} }
func (*slowAcceptor) Stable(context.Context, int) bool      { return true }
func (*slowAcceptor) Withdraw(context.Context, []int)       {}

// All replicas of a key may try to resolve an abandoned promise at once, each beginning during another's round.
func TestCompetingProposersFinishHoweverSlowARoundIs(t *testing.T) {
	t.Parallel()
	const proposers = 5
	for _, saveTime := range []time.Duration{time.Millisecond, 30 * time.Millisecond, 400 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			acceptor := &slowAcceptor{saveTime: saveTime}
			var clock atomic.Uint64
			cfg := caspaxos.Config{
				Now:     func() int64 { return 0 },
				BackOff: BackOff,
				Stamp: func(context.Context, kv.Version) (kv.Version, error) {
					return kv.Version{Time: clock.Add(1), Node: 1 << 32}, nil
				},
			}
			var running sync.WaitGroup
			for i := range proposers {
				running.Go(func() {
					<-time.After(saveTime * time.Duration(i) / proposers)
					ops := []kv.Op{{Verb: kv.Barrier, Entry: kv.Entry{Key: []byte("key")}}}
					results := make([]kv.Result, 1)
					caspaxos.New(cfg).Run(t.Context(), acceptor, ops, results, func([]byte) kv.Entry { return kv.Entry{} })
					if results[0].Err != nil {
						t.Errorf("with saves of %v, proposer %d fails: %v", saveTime, i, results[0].Err)
					}
				})
			}
			running.Wait()
		})
	}
}
