package replica

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// wantVotes checks the errors of a write, a read and a promise.
func (f *fixture) wantVotes(want error) {
	f.t.Helper()
	check := func(name string, got kv.Result) {
		f.t.Helper()
		if !errors.Is(got.Err, want) {
			f.t.Errorf("%s: got %v, want %v", name, got.Err, want)
		}
	}
	check("write", f.write(newRing, kv.Apply, at(10)))
	check("read", f.read(newRing))
	check("promise", f.write(newRing, kv.Promise, at(20)))
}

func TestRestartedReplicaVotesOnlyOnceItsRingIsConfirmed(t *testing.T) {
	t.Parallel()
	withReplica(t, func(_ *testing.T, f *fixture) {
		f.restartUnconfirmed()
		f.wantVotes(peer.ErrUnavailable)
		f.restart()
		f.wantVotes(nil)
	})
}

func TestRolledBackReplicaVotesOnlyAfterItsBackfill(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		f.saveRings(true)
		f.restart()
		f.wantVotes(peer.ErrUnavailable)
		must(t, f.keeper.EndBackfill(t.Context()))
		f.wantVotes(nil)
	})
}
