package watch

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func versionAt(time uint64) kv.Version { return kv.Version{Time: time, Node: 1} }

func TestMergedHintsKeepTheirLastValue(t *testing.T) {
	t.Parallel()
	f := &feed{hints: map[string]*hint{}}
	for i, deleted := range []bool{true, false, true, true} {
		f.add(hint{Key: []byte("k"), Version: versionAt(uint64(i + 1)), Deleted: deleted}, false)
	}
	merged := f.take(true).Hints[0]
	if got := merged.lastValue(); got != versionAt(2) {
		t.Errorf("got %v", got)
	}
}

func TestLateHintOfAValueIsNews(t *testing.T) {
	t.Parallel()
	last := state{version: versionAt(4), deleted: true, lastValue: versionAt(1)}
	for lastValue, want := range map[kv.Version]bool{{}: true, versionAt(1): true, versionAt(3): false, anyValue: false} {
		if got := last.explains(&dirty{version: last.version, deleted: true, lastValue: lastValue}); got != want {
			t.Errorf("%v is explained: %t", lastValue, got)
		}
	}
}
