package nodetest

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// Every key is on only two of its replicas, and no member has space for what it lacks.
func TestJoinRelievesFullMembersWhoseReplicasDiffer(t *testing.T) {
	t.Parallel()
	for _, members := range [][]string{three, {"n1", "n2", "n3", "n4", "n5"}} {
		t.Run(fmt.Sprint(len(members)), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				const keys = 600
				c := New(t, Options{Nodes: members})
				for _, name := range members {
					c.FailStore(name, errOnlyHeadroom)
				}
				old := c.Node("n1").Ring()
				for i := range keys {
					e := kv.Entry{Key: fmt.Append(nil, i), Value: []byte("v"), Version: kv.Version{Time: 1, Node: 1}}
					for j, at := range old.Replicas(old.Partition(e.Key)) {
						if j != i%3 {
							must(t, c.Store(old.Members()[at].Name).Apply(t.Context(), []kv.Entry{e}, nil))
						}
					}
				}
				for _, name := range members { // to rebuild the digests
					c.Stop(name)
					c.Start(name)
					c.Await("the restart", c.Node(name).Serves)
				}
				c.Start("new")
				c.Await("the join", c.Node("new").Ready)
				c.Await("the cleanup", func() error { return onMajorityAndNowhereElse(t, c, keys) })
				for _, name := range members {
					c.FailStore(name, nil)
				}
				c.AwaitSettled()
				c.Converge()
			})
		})
	}
}

func onMajorityAndNowhereElse(t *testing.T, c *Cluster, keys int) error {
	r := c.Node("new").Ring()
	for i := range keys {
		key, holders := fmt.Append(nil, i), 0
		for at, m := range r.Members() {
			if _, err := c.Store(m.Name).Get(t.Context(), key, nil); err != nil {
				continue
			}
			holders++
			if !r.Holds(r.Partition(key), at) {
				return fmt.Errorf("%s still has key %s", m.Name, key)
			}
		}
		if holders < 2 {
			return fmt.Errorf("key %s is on %d replicas", key, holders)
		}
	}
	return nil
}
