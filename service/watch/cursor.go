package watch

import (
	"fmt"
	"hash/crc32"
	"strconv"

	"github.com/thunderdb/thunderdb/client"
)

// Cursor is a time in Unix milliseconds. Its watcher has received all changes with older versions.
// The zero Cursor resumes with a resync.
//
// In an [Event], the bits above the time identify the cluster's history. If they are zero, the cursor is
// valid in any history.
type Cursor int64

const (
	timeBits  = 42 // enough until 2109
	histories = 1<<(63-timeBits) - 1
)

// historyOf returns the history bits for a cluster ID. They are never zero.
func historyOf(cluster string) Cursor {
	return Cursor(crc32.ChecksumIEEE([]byte(cluster))%histories+1) << timeBits
}

// timeIn returns c without its history, or zero if it belongs to another one.
func (c Cursor) timeIn(history Cursor) Cursor {
	at := c & (1<<timeBits - 1)
	if c != at && c != at|history {
		return 0
	}
	return at
}

// String returns the cursor as clients see it.
func (c Cursor) String() string { return strconv.FormatInt(int64(c), 36) }

// ParseCursor is the inverse of Cursor.String.
func ParseCursor(text string) (Cursor, error) {
	n, err := strconv.ParseUint(text, 36, 63)
	if err != nil {
		return 0, fmt.Errorf("%w: cursor %q: want the id of an earlier event", client.ErrBadRequest, text)
	}
	return Cursor(n), nil
}

// checkHistory resyncs all watchers if the cluster has a new ID, as after a forced removal of members.
func (s *session) checkHistory() {
	cluster := s.node.History()
	if cluster == "" {
		return
	}
	if history := historyOf(cluster); history != s.history {
		s.history = history
		s.seen = recent{}
		clear(s.shared)
		s.each(func(w *Watcher) { w.restart(0) })
	}
}

// stamp adds the history to the cursors of events.
func (s *session) stamp(events []Event) {
	for i := range events {
		if events[i].Cursor != 0 {
			events[i].Cursor |= s.history
		}
	}
}
