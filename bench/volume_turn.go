package main

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/bench/internal/slowdisk"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// volumeTurn is one measurement of one build.
type volumeTurn struct {
	result float64           // in the unit of its row
	count  float64           // the requests or keys that share the costs
	disk   slowdisk.Counters // of all volumes, without background work if the row has costs
}

// diskWork is what all volumes have done in some time.
type diskWork struct {
	slowdisk.Counters
	seconds float64
	paced   float64 // the bytes that the scrub and other paced tasks have read
}

// takeTurn measures a row, and waits for the work that this leaves behind.
func (c *volumeCluster) takeTurn(ctx context.Context, row volumeRow, length time.Duration) (t volumeTurn, err error) {
	var idle diskWork
	if len(row.costs) > 0 {
		idle, err = c.diskWorkIn(ctx, time.Second)
		if err != nil {
			return t, err
		}
	}
	busy, err := c.diskWorkDuring(ctx, func() (err error) {
		t, err = row.measure(c, ctx, length)
		if err != nil {
			return err
		}
		return c.awaitCompactions(ctx)
	})
	t.disk = busy.withoutBackground(idle)
	return t, err
}

// withoutBackground omits the work that an idle cluster does too. That matters because a scrub follows each start.
// Paced reads slow down under load, so they are subtracted by their bytes instead of by time.
func (w diskWork) withoutBackground(idle diskWork) slowdisk.Counters {
	net := w.Counters
	net.BytesRead = max(0, w.BytesRead-w.paced)
	if idle.paced > 0 {
		net.Reads = max(0, w.Reads-idle.Reads*w.paced/idle.paced)
	}
	if idle.seconds > 0 {
		net.Writes = max(0, w.Writes-idle.Writes*w.seconds/idle.seconds)
	}
	return net
}

// awaitCompactions waits until the nodes write hardly anything. Their CPU time would not tell, because of the scrub.
func (c *volumeCluster) awaitCompactions(ctx context.Context) error {
	const (
		window     = 500 * time.Millisecond
		quietBytes = 200_000
	)
	return launch.Await(ctx, 0, 3*time.Minute, func() error {
		work, err := c.diskWorkIn(ctx, window)
		if err == nil && work.BytesWritten > quietBytes {
			return fmt.Errorf("the nodes still write %.1f MB in %v", work.BytesWritten/million, window)
		}
		return err
	})
}

func (c *volumeCluster) diskWorkIn(ctx context.Context, window time.Duration) (diskWork, error) {
	return c.diskWorkDuring(ctx, func() error { return launch.Sleep(ctx, window) })
}

func (c *volumeCluster) diskWorkDuring(ctx context.Context, do func() error) (work diskWork, _ error) {
	used, err := c.measurePart(ctx, func() error {
		if err := c.addCounters(&work.Counters, -1); err != nil {
			return err
		}
		if err := do(); err != nil {
			return err
		}
		return c.addCounters(&work.Counters, 1)
	})
	work.seconds = used.Seconds
	work.paced = used.Paced
	return work, err
}

func (c *volumeCluster) addCounters(sum *slowdisk.Counters, factor float64) error {
	for _, v := range c.volumes {
		counters, err := v.Counters()
		if err != nil {
			return err
		}
		sum.Add(counters, factor)
	}
	return nil
}
