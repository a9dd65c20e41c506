package legacykeys

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

// legacyCluster is the linearizable keyspace of a cluster whose keys are being moved.
type legacyCluster struct {
	entries map[string]kv.Entry
	clock   uint64
}

func (c *legacyCluster) do(op kv.Op) kv.Result {
	current := c.entries[string(op.Key)]
	if op.Verb == kv.Get {
		if current.Version.IsZero() || current.Deleted {
			return kv.Result{Entry: current, Err: kv.ErrNotFound}
		}
		return kv.Result{Entry: current}
	}
	if op.If != nil && !op.If.Holds(&current, 0) {
		return kv.Result{Entry: current, Err: kv.ErrPrecondition}
	}
	next := op.Entry
	next.Deleted = op.Verb == kv.Delete
	c.clock++
	next.Version = kv.Version{Time: c.clock}
	c.entries[string(op.Key)] = next
	return kv.Result{Entry: next}
}

func (c *legacyCluster) put(key []byte, value string) {
	c.do(kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: []byte(value)}})
}

func (c *legacyCluster) delete(key []byte) { c.do(kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}}) }

// values returns the live entries by stored key, without the record of the move.
func (c *legacyCluster) values() map[string]string {
	values := map[string]string{}
	for key, e := range c.entries {
		if !e.Deleted && key != string(namespace.LegacyRecord()) {
			values[key] = string(e.Value)
		}
	}
	return values
}

// mover returns a member's mover. before runs ahead of each of its requests, and can fail it.
func (c *legacyCluster) mover(before func() error) *Mover {
	return &Mover{
		Self: &member.Self{Logger: hclog.NewNullLogger()},
		List: func(_ context.Context, ranges kv.Ranges) (keys []kv.Ref, err error) {
			if err := before(); err != nil {
				return nil, err
			}
			for _, key := range slices.Sorted(maps.Keys(c.entries)) {
				e := c.entries[key]
				holds := func(r kv.Range) bool { return bytes.Compare(e.Key, r.Start) >= 0 && kv.Before(e.Key, r.End) }
				if slices.ContainsFunc(ranges, holds) {
					keys = append(keys, kv.Ref{Key: e.Key, Version: e.Version})
				}
			}
			return keys, nil
		},
		Do: func(_ context.Context, op kv.Op) kv.Result {
			if err := before(); err != nil {
				return kv.Result{Err: err}
			}
			return c.do(op)
		},
	}
}

func escape(key []byte) []byte { return namespace.ID(0).Key(key) }

var (
	// These keys of an old release look like keys of database 1, an internal key, and the escaped form of one of them.
	// Their lengths differ, so they move one at a time.
	likeDatabase1 = namespace.ID(1).Key([]byte("a"))
	likeDeleted   = namespace.ID(1).Key([]byte("deleted"))
	likeInternal  = namespace.Internal.Key([]byte("other"))
	likeEscaped   = escape(likeDatabase1)
)

// newLegacyCluster returns the data of a cluster at a level, and the values that it must have after the move.
func newLegacyCluster(level feature.Level) (*legacyCluster, map[string]string) {
	c := &legacyCluster{entries: map[string]kv.Entry{}}
	c.put([]byte("plain"), "plain")
	c.put(likeDatabase1, "database 1")
	c.put(likeInternal, "internal")
	c.put(likeEscaped, "escaped")
	c.delete(likeDeleted)
	want := c.values()
	moved := [][]byte{likeEscaped, likeDatabase1, likeInternal}
	if level >= feature.Namespaces {
		moved = [][]byte{likeInternal}
	}
	for _, key := range moved {
		want[string(escape(key))] = want[string(key)]
		delete(want, string(key))
	}
	return c, want
}

func noFault() error { return nil }

func TestMoveOfLegacyKeysSurvivesACrashAtEachStep(t *testing.T) {
	t.Parallel()
	errCrash := errors.New("crashed")
	for level := range feature.LegacyKeys {
		for step, finished := 1, false; !finished; step++ {
			c, want := newLegacyCluster(level)
			requests := 0
			err := c.mover(func() error {
				requests++
				if requests >= step {
					return errCrash
				}
				return nil
			}).MoveAll(t.Context(), level)
			finished = requests < step
			if finished != (err == nil) {
				t.Fatalf("level %d, crash at step %d of %d: got %v", level, step, requests, err)
			}
			if err := c.mover(noFault).MoveAll(t.Context(), level); err != nil {
				t.Fatal(err)
			}
			if got := c.values(); !maps.Equal(got, want) {
				t.Errorf("level %d, crash at step %d: got %q, want %q", level, step, got, want)
			}
		}
	}
}

// While one member is paused, another finishes the move and serves clients.
func TestLateMoverChangesNoKeyOfAClient(t *testing.T) {
	t.Parallel()
	for level := range feature.LegacyKeys {
		for step, paused := 1, true; paused; step++ {
			c, _ := newLegacyCluster(level)
			var want map[string]string
			requests := 0
			late := c.mover(func() error {
				requests++
				if requests != step {
					return nil
				}
				if err := c.mover(noFault).MoveAll(t.Context(), level); err != nil {
					t.Fatal(err)
				}
				for _, key := range [][]byte{likeDatabase1, likeDeleted, likeInternal, namespace.Internal.Key([]byte("new")), escape(likeDeleted)} {
					c.put(key, "from a client")
				}
				c.delete(escape(likeInternal))
				c.delete(escape(likeEscaped))
				want = c.values()
				return nil
			})
			if err := late.MoveAll(t.Context(), level); err != nil { // It may find that a key has changed, and tries again.
				if err := late.MoveAll(t.Context(), level); err != nil {
					t.Fatalf("level %d, pause at step %d: %v", level, step, err)
				}
			}
			paused = requests >= step
			if got := c.values(); paused && !maps.Equal(got, want) {
				t.Errorf("level %d, pause at step %d: got %q, want %q", level, step, got, want)
			}
		}
	}
}
