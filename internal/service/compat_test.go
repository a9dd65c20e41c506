package service

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// fakeNode has no CheckFeature, like a wrapper that hides the method.
func TestNodeWithoutCheckFeatureIsNotAssumedToBeUpgraded(t *testing.T) {
	t.Parallel()
	n := newFakeNode(0)
	s := open(t, n)
	hset := arguments("HSET", "h", "f", "v")
	if _, _, err := s.Command(nil, hset); !errors.Is(err, feature.ErrDisabled) || len(n.entries) > 0 {
		t.Errorf("at level 0: got %v, and %d entries", err, len(n.entries))
	}
	n.level, n.err = 1, node.ErrNotReady
	if _, _, err := s.Command(nil, hset); !errors.Is(err, node.ErrNotReady) {
		t.Errorf("while the node starts: got %v", err)
	}
	n.err, n.calls = nil, nil
	for range 3 {
		if _, _, err := s.Command(nil, hset); err != nil {
			t.Errorf("at level 1: got %v", err)
		}
	}
	if len(n.calls) != 4 {
		t.Errorf("%d calls to the node, want three commands and one probe", len(n.calls))
	}
	if err := s.CheckFeature(feature.Sentinel, "Sentinel"); !errors.Is(err, feature.ErrDisabled) {
		t.Errorf("a level that the probe cannot confirm: got %v", err)
	}
}

func TestWatchFallsBackToVersionsAtLevel0(t *testing.T) {
	t.Parallel()
	n := newFakeNode(0)
	s := open(t, n)
	if err := s.Watched.Add(arguments("a", "b")); err != nil {
		t.Fatal(err)
	}
	if err := s.Unbundle(nil, false); err != nil {
		t.Errorf("unchanged keys: got %v", err)
	}
	if err := s.Unbundle(nil, true); !errors.Is(err, errCrossSlot) {
		t.Errorf("a MULTI on keys: got %v", err)
	}
	n.entries["b"] = kv.Entry{Version: kv.Version{Time: 1}}
	if err := s.Unbundle(nil, false); !errors.Is(err, kv.ErrPrecondition) {
		t.Errorf("a changed key: got %v", err)
	}
}
