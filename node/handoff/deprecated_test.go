package handoff

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func open(t *testing.T, cfg Config) *Log {
	t.Helper()
	l, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// replay delivers all hints for target 1, calls during while it does, and returns them.
func replay(t *testing.T, l *Log, during func()) (sent string) {
	t.Helper()
	err := l.Replay(t.Context(), 1, func(_ context.Context, batch []Hint) ([]bool, error) {
		for _, h := range batch {
			sent += fmt.Sprintf("%d:%s@%d ", h.Partition, h.Key, h.Version.Time)
		}
		during()
		return slices.Repeat([]bool{true}, len(batch)), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sent
}

func TestDeprecatedLogReplaysAfterRestart(t *testing.T) {
	t.Parallel()
	cfg := Config{Dir: t.TempDir()}
	l := open(t, cfg)
	for i, key := range []string{"a", "b", "a"} {
		l.Add(1, 7, []byte(key), kv.Version{Time: uint64(i + 1)})
	}
	l.Add(1, 7, []byte("b"), kv.Version{Time: 1})
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := l.Run(stopped); err != nil {
		t.Fatal(err)
	}
	l = open(t, cfg)
	if got := replay(t, l, func() { l.Add(1, 7, []byte("a"), kv.Version{Time: 4}) }); got != "7:b@2 7:a@3 " {
		t.Errorf("first replay: %s", got)
	}
	if got := replay(t, l, func() {}); got != "7:a@4 " || l.Count() != 0 {
		t.Errorf("second replay: %s, %d hints left", got, l.Count())
	}
}

func TestDeprecatedLogLimits(t *testing.T) {
	t.Parallel()
	now := time.Now()
	l := open(t, Config{MaxBytes: 2 * (Overhead + 1), MaxAge: time.Minute, Now: func() time.Time { return now }})
	for target := range uint64(3) {
		l.Add(target, 0, []byte("k"), kv.Version{Time: 1})
	}
	l.Drop(0)
	if !slices.Equal(l.Targets(), []uint64{1}) || l.Dropped() != 1 {
		t.Errorf("targets %v, %d dropped", l.Targets(), l.Dropped())
	}
	now = now.Add(time.Hour)
	if got := replay(t, l, func() {}); got != "" {
		t.Errorf("expired hints were replayed: %s", got)
	}
}
