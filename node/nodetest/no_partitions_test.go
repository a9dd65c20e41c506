package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// A member without partitions never compares any, so repair cannot show that it has caught up.
func TestMemberThatMissedWritesRecoversWhenItLosesItsPartitions(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 3, Options{Partitions: 1})
		c := o.c
		record := c.Node("n1").Ring().Record()
		record.Replicas = 2
		smaller, err := ring.New(record)
		must(t, err)
		last := three[slices.IndexFunc(three, func(name string) bool { return !smaller.Holds(0, smaller.Index(name)) })]
		c.FailStore(last, kv.ErrFull)
		for i := range 5 {
			must(t, putWithTTL(c.Cluster, last, fmt.Sprint("key", i), []byte("value"), time.Hour))
		}
		o.pass(3 * time.Second)
		must(t, c.Node("n1").SetReplicas(t.Context(), 2, node.ChangeOptions{}))
		c.Await("the smaller ring", func() error {
			r := c.Node(last).Ring()
			if slices.Contains(r.Replicas(0), r.Index(last)) {
				return errors.New("the full member is still a replica")
			}
			return nil
		})
		c.FailStore(last, nil)
		o.mustRecover()
	})
}
