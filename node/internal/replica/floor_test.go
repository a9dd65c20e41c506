package replica

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
)

func TestFloorKeepsAPromiseThatTheReplicaHasForgotten(t *testing.T) {
	t.Parallel()
	for event, forget := range map[string]func(f *fixture){
		"restart": (*fixture).restart,
		"refill":  func(f *fixture) { must(f.t, f.BeginRefill(f.t.Context(), []int{0})) },
	} {
		withReplica(t, func(t *testing.T, f *fixture) {
			must(t, f.write(newRing, kv.Promise, at(20)).Err)
			forget(f)
			for _, verb := range []kv.Verb{kv.Promise, kv.Apply} {
				if result := f.write(newRing, verb, at(10)); admission.Decode(kv.Version{}, &result) != admission.BelowFloor {
					t.Errorf("%s of an older version after a %s: got %v, want a rejection by the floor", verb, event, result.Err)
				}
			}
			must(t, f.write(newRing, kv.Apply, at(f.PromiseFloor())).Err)
		})
	}
}
