package coordinator

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/clock"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// What a clock that is ahead takes for expired keeps its value where it may be given a
// new stamp, by which other replicas would lose it, too.
func TestBallotKeepsValues(t *testing.T) {
	t.Parallel()
	const hour = 3600 * 1000
	ahead, err := clock.New(t.Context(), "n1", kv.NewClock(func() time.Time { return time.UnixMilli(2 * hour) }), nil)
	if err != nil {
		t.Fatal(err)
	}
	held := kv.Entry{Key: []byte("k"), Value: []byte("v"), Expires: hour, Version: kv.Version{Time: 1}}
	e := newestPromised([]quorum.Answer{{Entry: held}}, &Coordinator{Parts: Parts{Clock: ahead}}).entry
	if e.Deleted || string(e.Value) != "v" || e.Live(ahead.Now()) {
		t.Errorf("%+v at %d", e, ahead.Now())
	}
}
