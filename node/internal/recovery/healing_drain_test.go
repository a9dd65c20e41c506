package recovery

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// silentPool is a gossip pool without nodes.
type silentPool struct{ topology.Pool }

func (silentPool) View() *membership.View                  { return membership.NewView(nil) }
func (silentPool) Update(func(*membership.NodeMeta)) error { return nil }

// loadedKeeper returns a keeper that knows a ring of one member, and is not running.
func loadedKeeper(t *testing.T) *topology.Keeper {
	t.Helper()
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	record := ring.Record{Version: 1, Cluster: "c", Partitions: 1, Replicas: 1, Members: []ring.Member{{Name: "n1", Storage: 1, Weight: 1}}}
	state := map[string]any{"storage": "1", "records": []ring.Record{record}, "read": 1}
	if err := kv.SaveJSON(t.Context(), store, "ring", "the ring", state); err != nil {
		t.Fatal(err)
	}
	keeper := topology.New(topology.Config{Name: "n1", Storage: 1, Partitions: 1}, store, silentPool{}, nil, kv.NewClock(nil), hclog.NewNullLogger())
	if err := keeper.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	return keeper
}

// Such a request may have counted a vote that the damaged replica has lost.
func TestDrainWaitsForARequestInProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := &Healer{Self: &member.Self{Keeper: loadedKeeper(t)}}
		request := h.Self.Keeper.Acquire()
		drained := make(chan error, 1)
		go func() {
			_, err := h.answerDrain(t.Context(), struct{}{})
			drained <- err
		}()
		synctest.Wait()
		if len(drained) > 0 {
			t.Error("the drain was answered during a request")
		}
		request.Release()
		if err := <-drained; err != nil {
			t.Error(err)
		}
	})
}
