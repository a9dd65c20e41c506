package bulk

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
)

// A load that keeps old versions is invisible to listings of changes. So it first writes an internal
// key, whose version tells watches that they cannot catch up by such a listing.

// BackdatedKey returns that key.
func BackdatedKey() []byte { return namespace.Internal.Key([]byte("watch/backdated")) }

// announcement is a load's last attempt to write the key.
type announcement struct {
	at     time.Time
	stored bool
	floor  uint64 // the highest promise floor that a member has reported
}

// mayBackdate reports whether the next record may keep its old version.
func (l *Load) mayBackdate(v kv.Version) bool {
	if !l.loader.self.Levels.Enabled(feature.CursorHistory) {
		return true
	}
	if b := &l.announcement; time.Since(b.at) >= skew.AnnounceEvery {
		b.stored = l.loader.writer.DoAll(l.ctx, []kv.Op{{Verb: kv.Put, Entry: kv.Entry{Key: BackdatedKey()}}})[0].Err == nil
		b.floor, b.at = max(b.floor, l.loader.writer.PromiseFloor(l.ctx)), time.Now()
	}
	return l.announcement.stored && v.Time >= l.announcement.floor
}
