package retention

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestDeadSince(t *testing.T) {
	t.Parallel()
	written := kv.Version{Time: kv.Reading(20), Node: 1}
	for name, test := range map[string]struct {
		entry kv.Entry
		want  int64
	}{
		"a value without a TTL":            {kv.Entry{Version: written}, never},
		"a tombstone":                      {kv.Entry{Version: written, Deleted: true}, 20},
		"a value that expires later":       {kv.Entry{Version: written, Expires: 30}, 30},
		"a value that was written expired": {kv.Entry{Version: written, Expires: 10}, 20},
	} {
		if got := DeadSince(&test.entry); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
