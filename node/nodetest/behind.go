package nodetest

import (
	"bytes"
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
)

// The faults in this file change a store directly, bypassing its node. The node is not notified, and does not
// update its anti-entropy digests.

// Lose removes every entry from a node's store, but keeps its metadata, such as its ID and the ring. It returns
// the number of entries removed.
func (c *Cluster) Lose(name string) int {
	c.t.Helper()
	held := c.entries(name)
	c.purge(name, held)
	return len(held)
}

// Alter replaces every entry in a node's store with an older version that has a different value, as if the node
// had missed the last write. It returns the number of entries replaced.
func (c *Cluster) Alter(name string) int {
	c.t.Helper()
	held := c.entries(name)
	c.purge(name, held)
	for i := range held {
		held[i].Version.Time--
		held[i].Value = []byte("altered")
		held[i].Deleted = false
	}
	if err := c.Store(name).Apply(context.Background(), held, nil); err != nil {
		c.t.Fatalf("alter the store of %s: %v", name, err)
	}
	return len(held)
}

func (c *Cluster) entries(name string) []kv.Entry {
	c.t.Helper()
	var held []kv.Entry
	for p := range c.opts.Partitions {
		err := c.Store(name).Scan(context.Background(), p, nil, func(e *kv.Entry) bool {
			own := *e
			own.Key = bytes.Clone(e.Key)
			own.Value = bytes.Clone(e.Value)
			held = append(held, own)
			return true
		})
		if err != nil {
			c.t.Fatalf("scan the store of %s: %v", name, err)
		}
	}
	return held
}

func (c *Cluster) purge(name string, entries []kv.Entry) {
	c.t.Helper()
	refs := make([]kv.Ref, len(entries))
	for i := range entries {
		refs[i] = kv.Ref{Key: entries[i].Key, Version: entries[i].Version}
	}
	if err := c.Store(name).Purge(context.Background(), refs, nil); err != nil {
		c.t.Fatalf("purge the store of %s: %v", name, err)
	}
}

// CheckBalanced returns an error unless each member owns between half and twice the average number of
// partitions, according to the status that the given node reports.
func (c *Cluster) CheckBalanced(through string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), c.opts.Timeout)
	defer cancel()
	st, err := c.Node(through).Status(ctx)
	if err != nil {
		return err
	}
	fair := float64(c.opts.Partitions) / float64(len(st.Members))
	for _, m := range st.Members {
		if owned := float64(m.Partitions); owned < fair/2 || owned > fair*2 {
			return fmt.Errorf("%s owns %d of %d partitions, there are %d members",
				m.Name, m.Partitions, c.opts.Partitions, len(st.Members))
		}
	}
	return nil
}
