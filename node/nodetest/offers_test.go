package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/testkit/roundtrips"
)

// A client's node is the key's owner in one of three cases.
func TestUpdateOfAColdKeyTakesOneRound(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 2 * time.Millisecond})
		c.expectAtMost(1.9, "INCR", roundtrips.Load{Clients: 1, Each: 60})
	})
}

// Stores sync one after another only if this node's is needed for the majority. It then makes no offers.
func TestOffersAddNoFsync(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	const fsync = 10 * time.Millisecond
	for name, impair := range map[string]func(*tripCluster){
		"healthy": func(*tripCluster) {},
		"down":    func(c *tripCluster) { c.Kill("n3") },
		"distant": func(c *tripCluster) { c.setLinks("n3", Transit{Delay: 30 * time.Millisecond}) },
		"late":    func(c *tripCluster) { c.life("n3").store.applyTime.Store(int64(2 * fsync)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := newTripCluster(t, tripLayout{roundTrip: 100 * time.Microsecond, fsync: fsync})
				impair(c)
				c.Pass(10 * time.Second)
				keys := ownedBy(c.Cluster, "n1", 200)
				began := time.Now()
				for _, key := range keys {
					c.expect("1", "n1", "INCR", key)
				}
				// The promise ceiling and the clock's bound need an fsync now and then.
				if each := time.Since(began) / time.Duration(len(keys)); each > fsync*5/4 {
					t.Errorf("an INCR took %v, with fsyncs of %v", each, fsync)
				}
			})
		})
	}
}
