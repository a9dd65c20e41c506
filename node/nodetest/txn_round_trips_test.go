package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/roundtrips"
)

func TestTransactionsTakeFewRoundTrips(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 2 * time.Millisecond})
		c.expectAtMost(4, "MULTI", roundtrips.Load{Clients: 1, Each: 30})
		c.expectAtMost(9, "MULTI", roundtrips.Load{Clients: 100, Each: 10})
		c.expectAtMost(12, "MSET10", roundtrips.Load{Clients: 100, Each: 8})
	})
}

func TestTransactionsWaitForFewFsyncs(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 100 * time.Microsecond, fsync: 10 * time.Millisecond})
		c.expectAtMost(10, "MULTI", roundtrips.Load{Clients: 100, Each: 10})
	})
}

func TestNearNodesTakeNoMoreRoundTripsForATransaction(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 100 * time.Microsecond})
		c.expectAtMost(4, "MULTI", roundtrips.Load{Clients: 1, Each: 30})
	})
}
