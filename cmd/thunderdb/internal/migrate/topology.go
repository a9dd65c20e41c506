package migrate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"
)

const queryTimeout = 30 * time.Second

// errResharding is returned while a Redis Cluster moves slots.
var errResharding = errors.New("the Redis Cluster is moving slots")

// Topology lists the shards of a source. A standalone server is one shard.
type Topology struct {
	// Masters has an address for each shard, in the order of their first slots.
	Masters []string
	// Layout identifies the assignment of slots to shards, which a failover does not change.
	// It is empty for a standalone server.
	Layout string
}

// Topology asks the URL's server for the shards, or else the masters of an earlier result.
func (r *Redis) Topology(ctx context.Context, earlier Topology) (Topology, error) {
	slots, err := r.mastersPromptly(ctx, r.String())
	for _, addr := range earlier.Masters {
		if err != nil && addr != r.String() {
			slots, err = r.mastersPromptly(ctx, addr)
		}
	}
	if err != nil {
		return Topology{}, err
	}
	if len(slots) == 0 {
		return Topology{Masters: []string{r.String()}}, nil
	}
	return topologyOf(slots), nil
}

// mastersPromptly is masters with a time limit, so that a server that hangs does not hide its own failover.
func (r *Redis) mastersPromptly(ctx context.Context, addr string) (map[slotRange]string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	slots, err := r.masters(ctx, addr)
	return slots, explainTimeout(err, addr)
}

func explainTimeout(err error, addr string) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("read Redis at %s: no reply within %v", addr, queryTimeout)
	}
	return err
}

func topologyOf(slots map[slotRange]string) Topology {
	var t Topology
	var layout []byte
	byFirstSlot := func(a, b slotRange) int { return cmp.Compare(a.first, b.first) }
	for _, span := range slices.SortedFunc(maps.Keys(slots), byFirstSlot) {
		if !slices.Contains(t.Masters, slots[span]) {
			t.Masters = append(t.Masters, slots[span])
		}
		layout = fmt.Appendf(layout, "%d:%d,", span.first, slices.Index(t.Masters, slots[span]))
	}
	t.Layout = fmt.Sprintf("%.16x", sha256.Sum256(layout))
	return t
}

// openSlot matches a slot that is being exported or imported in the reply to CLUSTER NODES.
var openSlot = regexp.MustCompile(`\[\d+-[<>]-`)

// CheckStable returns errResharding unless all masters agree with a topology and have no open slots.
func (r *Redis) CheckStable(ctx context.Context, t Topology) error {
	if t.Layout == "" {
		return nil
	}
	for _, addr := range t.Masters {
		nodes, err := r.query(ctx, addr, "CLUSTER", "NODES")
		if err != nil {
			return err
		}
		slots, err := r.mastersPromptly(ctx, addr)
		if err != nil {
			return err
		}
		if openSlot.MatchString(nodes) || topologyOf(slots).Layout != t.Layout {
			return errResharding
		}
	}
	return nil
}

// query runs a command that replication depends on, and returns its text.
func (r *Redis) query(ctx context.Context, addr string, args ...string) (text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err = r.on(ctx, addr, func(c *conn) error {
		reply, err := c.do(args...)
		text = reply.text
		return classifyRefusal(err)
	})
	return text, explainTimeout(err, addr)
}
