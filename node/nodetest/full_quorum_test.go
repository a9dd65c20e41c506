package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
)

// wantNumbered checks through every node that the keys of putNumbered have the given value.
func wantNumbered(t *testing.T, c *Cluster, want func(key string) string) {
	t.Helper()
	for _, name := range c.Live() {
		gets := make([]kv.Op, 12)
		for i := range gets {
			key := fmt.Sprint(i)
			gets[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}
			if got, err := c.Get(name, key, ""); got != want(key) || err != nil {
				t.Errorf("key %s through %s = %q, %v; want %q", key, name, got, err, want(key))
			}
		}
		for i, got := range c.DoAll(t.Context(), name, gets) {
			if key := fmt.Sprint(i); string(got.Entry.Value) != want(key) || got.Err != nil {
				t.Errorf("key %s in a batch through %s = %q, %v; want %q", key, name, got.Entry.Value, got.Err, want(key))
			}
		}
	}
}

func TestWritesFailCleanlyWhileAQuorumIsFull(t *testing.T) {
	t.Parallel()
	five := []string{"n1", "n2", "n3", "n4", "n5"}
	for name, test := range map[string]struct {
		nodes, full []string
		fault       error
	}{
		"two of three":             {three, three[1:], kv.ErrFull},
		"two of three, completely": {three, three[1:], ErrBrimful},
		"all, completely":          {three, three, ErrBrimful},
		"two of five":              {five, five[3:], kv.ErrFull},
		"four of five, completely": {five, five[1:], ErrBrimful},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := New(t, Options{Nodes: test.nodes, RepairEvery: time.Hour})
				putNumbered(t, c, "old")
				for _, name := range test.full {
					c.FailStore(name, test.fault)
				}
				c.Pass(2 * time.Second)
				written, refused := map[string]bool{}, 0
				for _, through := range test.nodes {
					for i := range 12 {
						op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, i), Value: []byte("new")}}
						if i%2 == 0 {
							op.If = &kv.Condition{Matches: true, MatchAny: true}
						}
						switch reply := c.Do(t.Context(), through, &op); {
						case reply.Err == nil:
							written[string(op.Key)] = true
						case errors.Is(reply.Err, kv.ErrFull) && reply.Receipt.Answered == 0:
							refused++
						default:
							t.Errorf("key %d through %s: %v", i, through, reply.Err)
						}
					}
				}
				value := func(key string) string { return map[bool]string{true: "new", false: "old"}[written[key]] }
				wantNumbered(t, c, value)
				if p := headline(t, c, "n1"); refused == 0 || p.State != health.Down || !strings.Contains(p.What, test.full[1]) {
					t.Errorf("%d writes were refused, and the headline is %+v", refused, p)
				}

				for _, name := range test.full {
					c.FailStore(name, nil)
				}
				c.Pass(4 * time.Second)
				if p := headline(t, c, "n1"); p != (health.Problem{}) {
					t.Errorf("with space again: %+v", p)
				}
				wantNumbered(t, c, value) // no refused write surfaces
			})
		})
	}
}

// The stores fill up just before a write, which therefore reaches the third replica. Its coordinator
// then tries to settle the outcome, and leaves promises behind.
func TestKeysStayReadableAfterAWriteReachesOnlyAMinority(t *testing.T) {
	t.Parallel()
	for name, need := range map[string]int{"with promises": 0, "without": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{}, func(t *testing.T, c *Cluster) {
				putNumbered(t, c, "old")
				ops := make([]kv.Op, 12)
				for i := range ops {
					ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, i), Value: []byte("new")}, Need: need}
				}
				c.FailStore("n2", kv.ErrFull)
				c.FailStore("n3", kv.ErrFull)
				for _, reply := range c.DoAll(t.Context(), "n1", ops) {
					if reply.Err == nil {
						t.Fatal("full stores have acknowledged a write")
					}
				}
				wantNumbered(t, c, func(string) string { return "old" })
			})
		})
	}
}

func TestDeletesFreeSpaceInFullMemoryStores(t *testing.T) {
	t.Parallel()
	scenario(t, smallStores(), func(t *testing.T, c *Cluster) {
		value, count := strings.Repeat("v", 4<<10), 0
		for refused := 0; refused < 20; count++ {
			if c.Put("n1", fmt.Sprint(count), value, "") != nil {
				refused++
			}
		}
		c.Pass(2 * time.Second)
		if p := headline(t, c, "n1"); p.State != health.Down || !strings.Contains(p.Do, "delete unneeded keys") {
			t.Errorf("with full stores: %+v", p)
		}
		for i := range count / 2 {
			must(t, c.Delete("n2", fmt.Sprint(i), ""))
		}
		c.Pass(15 * time.Second)
		if p := headline(t, c, "n1"); p != (health.Problem{}) {
			t.Errorf("after the deletes: %+v", p)
		}
		must(t, c.Put("n3", "k", value, ""))
	})
}

// All stores are low on space, so no forecast orders the replicas. Two fill up a few writes before the third.
func TestCacheWriteHasAKnownOutcomeWhileStoresFillUpOneAfterAnother(t *testing.T) {
	t.Parallel()
	opts := smallStores()
	opts.Eviction = map[string]string{"": "volatile-lru"}
	opts.RepairEvery = time.Hour
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		value := strings.Repeat("v", 1000)
		count := 0
		for ; count < 500; count++ {
			must(t, c.Put("n1", fmt.Sprint(count), value, ""))
		}
		extra := kv.Entry{Key: []byte("extra"), Value: make([]byte, 20<<10), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}}
		for _, name := range three[1:] {
			must(t, c.Store(name).Apply(t.Context(), []kv.Entry{extra}, make([]kv.Applied, 1)))
		}
		for ; ; count++ {
			err := c.Put(three[count%3], fmt.Sprint(count), value, "")
			if errors.Is(err, kv.ErrFull) {
				break
			}
			must(t, err)
			if count%10 == 0 {
				c.Pass(300 * time.Millisecond) // The stores announce their free space.
			}
		}
		if got, err := c.Get("n2", fmt.Sprint(count), ""); got != "" {
			t.Errorf("the refused write has stored %d bytes: %v", len(got), err)
		}
	})
}
