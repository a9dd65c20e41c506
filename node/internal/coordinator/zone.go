package coordinator

import (
	"time"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// A replica whose disk hangs still answers a forwarded read, once it has asked another replica. To send it all reads of
// its zone would delay them all. So after a late answer, some reads are routed as if there were no zones. They are
// counted instead of timed, so that rare late answers cost a busy node only a small share.
const (
	readsWithoutZone = 32
	// largeAnswer is the size of a value whose transfer may explain a late answer.
	largeAnswer = 256 << 10
)

// noteZoneRead records how long a member has taken for forwarded reads.
func (t *Transport) noteZoneRead(m *ring.Member, call *peer.Call, began time.Time) {
	isSmall := len(call.Results) == 1 && len(call.Results[0].Entry.Value) < largeAnswer
	switch {
	case isSmall && t.zone.Has(m) && time.Since(began) >= hedgeAfter:
		t.zonePause.Store(readsWithoutZone)
	case t.zonePause.Load() > 0:
		t.zonePause.Add(-1)
	}
}
