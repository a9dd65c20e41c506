package maintenance

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// straysEvery is longer than a write may be in flight.
const straysEvery = 30 * time.Second

// strayCheck finds entries in partitions that this node does not hold. A write that was sent during a
// rebalance can reach a slow former replica after that replica has deleted the partition. The check runs once
// for each ring version and process, when the version has been settled for a whole interval.
type strayCheck struct {
	m       *Maintenance
	settled uint64 // the ring version that was settled in the previous round
	checked uint64 // the last ring version for which the store was checked
}

// step is called every straysEvery.
func (c *strayCheck) step(ctx context.Context) error {
	s := c.m.Ring.State()
	scanner, scans := c.m.Store.(kv.Scanner)
	if !scans || s == nil || !s.Settled() || s.Self < 0 || s.Version() == c.checked {
		return nil
	}
	if s.Version() != c.settled {
		c.settled = s.Version()
		return nil
	}
	c.m.Replica.AwaitWrites()
	var occupied []int
	for p := range s.Ring.Partitions() {
		if s.Ring.Holds(p, s.Self) {
			continue
		}
		err := scanner.Scan(ctx, p, nil, func(*kv.Entry) bool {
			occupied = append(occupied, p)
			return false
		})
		if err != nil {
			return err
		}
	}
	if len(occupied) > 0 {
		if err := c.m.Ring.CleanAgain(ctx, occupied); err != nil {
			return err
		}
	}
	c.checked = s.Version()
	return nil
}
