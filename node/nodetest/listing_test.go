package nodetest

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func listAll(t *testing.T, c *Cluster, name string, req node.ListRequest) (keys []string) {
	t.Helper()
	for {
		page, err := c.Node(name).List(t.Context(), req)
		must(t, err)
		if len(page.Entries) > req.Limit {
			t.Fatalf("a page has %d keys, the limit is %d", len(page.Entries), req.Limit)
		}
		for _, e := range page.Entries {
			keys = append(keys, string(e.Key))
		}
		if page.Complete {
			return keys
		}
		if req.Order == node.ByPosition {
			req.Position, name = page.Position, c.Live()[len(keys)%len(c.Live())]
		} else {
			req.Cursor = page.Cursor
		}
	}
}

func TestListingsAndCountsMatchAModel(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: five})
		dice := rand.New(rand.NewPCG(c.Seed(), 0))
		parts := []string{"\x00", "a", "b", "c", "\xff", string(namespace.ID(1).Key(nil))}
		random := func(length int) (key []byte) {
			for range length {
				key = append(key, parts[dice.IntN(len(parts))]...)
			}
			return key
		}
		live := [2]map[string]bool{{}, {}}
		write := func() {
			ops := make([]kv.Op, 2500)
			for i := range ops {
				db, key, kind := dice.IntN(2), random(3+dice.IntN(3)), dice.IntN(4)
				ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: namespace.ID(db).Key(key)}}
				delete(live[db], string(key))
				switch kind {
				case 0:
					ops[i].Verb = kv.Delete
				case 1:
					ops[i].Expires = time.Now().UnixMilli() + 500
				default:
					live[db][string(key)] = true
				}
			}
			for _, r := range c.DoAll(t.Context(), "n1", ops) {
				must(t, r.Err)
			}
			c.Pass(time.Second)
		}
		write()
		fill(t, c, namespace.Internal, "a", 5)
		c.FailStore("n4", kv.ErrFull) // it keeps stale entries
		write()
		for i := range 60 {
			req := node.ListRequest{
				DB: dice.IntN(2), Order: node.Order(i % 3), Limit: 20 + dice.IntN(200), Bytes: 2000 * dice.IntN(3),
				Prefix: random(dice.IntN(2)), Start: random(dice.IntN(2)), End: random(2 * dice.IntN(2)),
			}
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(live[req.DB])), func(key string) bool {
				return !strings.HasPrefix(key, string(req.Prefix)) || key < string(req.Start) || len(req.End) > 0 && key >= string(req.End)
			})
			got := listAll(t, c, "n4", req)
			if req.Order != node.ByKey {
				slices.Sort(got)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%+v: got %d keys, want %d", req, len(got), len(want))
			}
		}
		wantKeys(t, c, 0, len(live[0]))
		c.Kill("n4")
		wantKeys(t, c, 1, len(live[1]))
	})
}
