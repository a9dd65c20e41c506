package coordinator_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
)

// rejectingStore rejects the keys "full" and "too large".
type rejectingStore struct{ *memorykv.Store }

func (s rejectingStore) Apply(ctx context.Context, entries []kv.Entry, applied []kv.Applied) error {
	for i := range entries {
		switch string(entries[i].Key) {
		case "full":
			return kv.ErrFull
		case "too large":
			return kv.ErrTooLarge
		}
	}
	return s.Store.Apply(ctx, entries, applied)
}

// A replica of the older ring may have stored the first round's entry, whatever the newer ring says.
func TestResentWriteIsNeverReportedAsCertainlyFailed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	n := c.start("n1", rejectingStore{c.newStore()})
	c.start("n2", rejectingStore{c.newStore()})
	c.awaitRing(2)
	for _, tt := range []struct {
		key   string
		need  int
		cause error
	}{
		{"full", 0, kv.ErrFull},
		{"too large", 1, kv.ErrTooLarge}, // With a need of 1, the round waits for both answers.
		{"needs three replicas", 3, kv.ErrBadNeed},
	} {
		err := n.Resend(t.Context(), kv.Op{Verb: kv.Apply, Entry: entryAt(tt.key, 0), Need: tt.need})
		if !coordinator.UnknownOutcome(err) || errors.Is(err, tt.cause) || !strings.Contains(err.Error(), tt.cause.Error()) {
			t.Errorf("%s: got %v, want an unknown outcome that mentions %q", tt.key, err, tt.cause)
		}
	}
}

// The value may have been deleted and purged since its first round. Like a joining node, n2 has no GC threshold.
func TestValueBelowTheGCThresholdIsNotResent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	n := c.start("n1", c.newStore())
	joining := c.newStore()
	c.start("n2", joining)
	c.awaitRing(2)
	late := entryAt("key", -time.Minute)
	thresholds := map[int]uint64{n.Ring().Partition(late.Key): late.Version.Time + 1}
	if err := n.Replica.TakeThresholds(t.Context(), thresholds); err != nil {
		t.Fatal(err)
	}
	if err := n.Resend(t.Context(), kv.Op{Verb: kv.Apply, Entry: late, Need: 1}); !coordinator.UnknownOutcome(err) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
	if e, err := joining.Get(t.Context(), late.Key, nil); !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("n2 holds %q, want no entry: %v", e.Value, err)
	}
	if err := n.Resend(t.Context(), kv.Op{Verb: kv.Apply, Entry: entryAt("key", 0)}); err != nil {
		t.Errorf("resend a value above the threshold: %v", err)
	}
}
