package nodetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// ownedBy returns keys whose writes a node coordinates.
func ownedBy(c *Cluster, name string, count int) []string {
	var keys []string
	for i := 0; len(keys) < count; i++ {
		key, r := fmt.Sprint("key", i), c.Node("n2").Ring()
		if r.Members()[r.Owner([]byte(key))].Name == name {
			keys = append(keys, key)
		}
	}
	return keys
}

// gone fails where any live node returns a key.
func gone(t *testing.T, c *Cluster, key string) {
	t.Helper()
	for _, name := range c.Live() {
		if got, err := c.Get(name, key, ""); !errors.Is(err, kv.ErrNotFound) {
			t.Errorf("%s has %s = %q, %v", name, key, got, err)
		}
	}
}

// What was refused and is held by one node, which is away, does not show after a
// deletion that found nothing.
func TestDeletionBeatsWhatNobodyIsSeenToHold(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(t *testing.T, c *Cluster, key string) error{
		"single": func(_ *testing.T, c *Cluster, key string) error { return c.Delete("n2", key, "") },
		"batch": func(t *testing.T, c *Cluster, key string) error {
			ops := []kv.Op{{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}, {Verb: kv.Delete, Entry: kv.Entry{Key: []byte("other")}}}
			replies := c.DoAll(t.Context(), "n3", ops)
			return errors.Join(replies[0].Err, replies[1].Err)
		},
		"conditional": func(t *testing.T, c *Cluster, key string) error {
			op := kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}, If: &kv.Condition{NoneMatchAny: true}}
			return c.Do(t.Context(), "n2", &op).Err
		},
		"again": func(_ *testing.T, c *Cluster, key string) error {
			return errors.Join(c.Delete("n2", key, ""), c.Delete("n2", key, ""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{}, func(t *testing.T, c *Cluster) {
				c.Pass(10 * time.Second) // n1 trusts what it holds
				key := ownedBy(c, "n1", 1)[0]
				c.Network().Partition(Stall, []string{"n1"}, []string{"n2", "n3"})
				if err := c.Put("n1", key, "ghost", ""); err == nil {
					t.Fatal("a minority has acknowledged a write")
				}
				c.Kill("n1")
				c.Heal()
				c.Pass(5 * time.Second)
				must(t, remove(t, c, key))
				c.Restart("n1")
				c.AwaitSettled()
				c.Converge()
				gone(t, c, key)
			})
		})
	}
}

// writes are ways to have a value, or its absence, stored by a node's coordination.
var writes = map[string]func(ctx context.Context, c *Cluster, through, key string) error{
	"put": func(ctx context.Context, c *Cluster, through, key string) error {
		return c.Do(ctx, through, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("old")}}).Err
	},
	"delete": func(ctx context.Context, c *Cluster, through, key string) error {
		return c.Do(ctx, through, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}).Err
	},
	"conditional": func(ctx context.Context, c *Cluster, through, key string) error {
		op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("old")}, If: &kv.Condition{MatchAny: true}}
		return c.Do(ctx, through, &op).Err
	},
	"batch": func(ctx context.Context, c *Cluster, through, key string) error {
		put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("old")}}
		return c.DoAll(ctx, through, []kv.Op{put, {Verb: kv.Get, Entry: kv.Entry{Key: []byte("other")}}})[0].Err
	},
	"bulk": func(ctx context.Context, c *Cluster, through, key string) error {
		put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("old")}, Blind: true}
		return c.DoAll(ctx, through, []kv.Op{put})[0].Err
	},
}

// A write that waits at a node which stands still, or is cut off, is not carried out
// over what was acknowledged after its deadline.
func TestRefusedWritesStayRefused(t *testing.T) {
	t.Parallel()
	for how, fault := range map[string]struct{ begin, end func(c *Cluster) }{
		"stopped": {func(c *Cluster) { c.Pause("n1") }, func(c *Cluster) { c.Resume("n1") }},
		"cut off": {func(c *Cluster) { c.Network().Partition(Stall, []string{"n1"}, []string{"n2", "n3"}) }, (*Cluster).Heal},
	} {
		for name, write := range writes {
			t.Run(how+" "+name, func(t *testing.T) {
				t.Parallel()
				scenario(t, Options{}, func(t *testing.T, c *Cluster) {
					c.Pass(10 * time.Second)
					for i, key := range ownedBy(c, "n1", 2) {
						must(t, c.Put("n2", key, "first", ""))
						fault.begin(c)
						ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond) // too short for a failover
						defer cancel()
						if err := write(ctx, c, "n2", key); err == nil {
							t.Fatal("it was acknowledged")
						}
						c.Pass(c.opts.Timeout)
						c.Await("a write", func() error { return c.Put("n2", key, "new", "") })
						if i > 0 {
							must(t, c.Delete("n3", key, ""))
						}
						c.Pass(25 * time.Second)
						fault.end(c)
						c.AwaitSettled()
						c.Converge()
						if got, err := c.Get("n3", key, ""); i == 0 && (got != "new" || err != nil) {
							t.Errorf("got %q, %v", got, err)
						} else if i > 0 {
							gone(t, c, key)
						}
						c.Pass(10 * time.Second)
					}
				})
			})
		}
	}
}
