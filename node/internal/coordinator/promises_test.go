package coordinator

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// An entry that has expired only by a clock that is ahead keeps its value. Otherwise a restamp would delete
// it on the other replicas too.
func TestBallotKeepsValues(t *testing.T) {
	t.Parallel()
	const hour = 3600 * 1000
	ahead, err := clock.New(t.Context(), "n1", kv.NewClock(func() time.Time { return time.UnixMilli(2 * hour) }), nil)
	if err != nil {
		t.Fatal(err)
	}
	held := kv.Entry{Key: []byte("k"), Value: []byte("v"), Expires: hour, Version: kv.Version{Time: 1}}
	c := &Coordinator{Parts: Parts{Clock: ahead}}
	e := c.newestToRestamp([]quorum.Answer{{Entry: held}}).entry
	if e.Deleted || string(e.Value) != "v" || e.Live(ahead.Now()) {
		t.Errorf("%+v at %d", e, ahead.Now())
	}
}
