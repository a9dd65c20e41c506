package nodetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// isolateFirstNode cuts n1 off until gossip has noticed, and n1 trusts its own copy again.
func isolateFirstNode(c *Cluster) {
	c.Partition([]string{"n1"}, five[1:len(c.Members())])
	c.Pass(15 * time.Second)
}

func TestWritesDuringAKnownOutageChangeNothing(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]string{three, five} {
		t.Run(fmt.Sprint(len(nodes), " nodes"), func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{Nodes: nodes, Replicas: 3}, func(t *testing.T, c *Cluster) {
				putKeys(t, c, "k", "old", "all")
				isolateFirstNode(c)
				for i := range 20 {
					wantCleanFailures(t, c, fmt.Sprint("k", i))
				}
				c.Heal()
				c.Pass(10 * time.Second)
				for i := range 20 {
					if got, err := c.Get("n2", fmt.Sprint("k", i), "all"); got != "old" {
						t.Errorf("after the outage, k%d is %q, %v; want its old value", i, got, err)
					}
				}
				putKeys(t, c, "k", "after", "")
			})
		})
	}
}

// wantCleanFailures tries each kind of plain write through n1.
func wantCleanFailures(t *testing.T, c *Cluster, key string) {
	t.Helper()
	entry := kv.Entry{Key: []byte(key), Value: []byte("new")}
	set := opkind.NewBlind(kv.Put, entry)
	create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("other")}, If: &kv.Condition{NoneMatchAny: true}}
	for name, ops := range map[string][]kv.Op{
		"a SET":                            {set},
		"two SETs":                         {set, set},
		"a SET beside a conditional write": {set, create},
		"a PUT":                            {{Verb: kv.Put, Entry: entry}},
		"a PUT to all replicas":            {{Verb: kv.Put, Entry: entry, Need: kv.All}},
		"a DELETE":                         {{Verb: kv.Delete, Entry: kv.Entry{Key: entry.Key}}},
	} {
		for _, reply := range c.DoAll(t.Context(), "n1", ops) {
			if !errors.Is(reply.Err, peer.ErrNotSent) {
				t.Errorf("%s of %s returned %v; want a definite failure", name, key, reply.Err)
			}
		}
	}
	if err := loadAs(c, "n1", node.Record{}, key); !errors.Is(err, peer.ErrNotSent) {
		t.Errorf("an import of %s returned %v; want a definite failure", key, err)
	}
}

func TestWriteToOneReplicaSucceedsDuringAKnownOutage(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		isolateFirstNode(c)
		for i := range 20 {
			set := opkind.NewBlind(kv.Put, kv.Entry{Key: fmt.Append(nil, "k", i), Value: []byte("v")})
			set.Need = 1
			must(t, c.Do(t.Context(), "n1", &set).Err)
		}
		c.Heal()
	})
}
