package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"slices"
	"time"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// joinSample compares the progress of a join at one moment.
type joinSample struct {
	reported float64 // the percentage in the cluster's status
	stored   float64 // the bytes that the new node holds
}

// joinNode adds a fourth node, and waits until the others have dropped what they gave it.
func (t *trial) joinNode(ctx context.Context) (string, error) {
	joiner := t.nodes
	if t.Nodes > joiner {
		return "completed after an interruption, so it was not measured", t.awaitDropped(ctx)
	}
	t.Nodes++
	if err := t.addNode(); err != nil {
		return "", err
	}
	var history []joinSample
	var stored float64
	err := t.pollStatus(ctx, func(status *thunder.Cluster) bool {
		metrics, err := t.metrics(ctx, joiner)
		if err != nil {
			log.Printf("the new node: %v", err)
			return false
		}
		stored = metrics["thunderdb_live_bytes"]
		if change := status.Change; change != nil && change.BytesToMove > 0 {
			history = append(history, joinSample{100 * float64(change.BytesMoved) / float64(change.BytesToMove), stored})
			log.Printf("the new node has %.0f MB: %q", stored/1e6, each(status.Problems, func(f thunder.Fault) string { return f.What }))
		}
		member := status.Member(fmt.Sprint("n", joiner))
		return status.Settled && member != nil && member.Held > 0
	})
	if err != nil {
		return "", err
	}
	return describeJoin(history, stored), t.awaitDropped(ctx)
}

// describeJoin names the sample whose reported progress was furthest from the truth.
func describeJoin(history []joinSample, final float64) string {
	if len(history) == 0 {
		return "too short to sample"
	}
	gaps := each(history, func(s joinSample) float64 { return math.Abs(s.reported - 100*s.stored/final) })
	worst := history[slices.Index(gaps, slices.Max(gaps))]
	return fmt.Sprintf("%.1f GB moved. In the worst of %d samples, `status` reported %.0f %% at a true %.0f %%",
		final/1e9, len(history), worst.reported, 100*worst.stored/final)
}

// awaitDropped waits until the members hold only three replicas of the data, give or take a percent.
func (t *trial) awaitDropped(ctx context.Context) error {
	data := trialLarge.bytes(t.Keys) + trialSmall.bytes(t.smallKeys) + trialLong.bytes(longKeys) + lightRecords.bytes(t.Light)
	return t.pollStatus(ctx, func(status *thunder.Cluster) bool {
		held := samples(each(status.Members, func(m thunder.Member) float64 { return float64(m.Bytes) })).sum()
		return status.State == thunder.StateOK && math.Abs(held/float64(3*data)-1) < 0.01
	})
}

// pollStatus waits until the cluster's status is as wanted, for at most two hours.
func (t *trial) pollStatus(ctx context.Context, wanted func(*thunder.Cluster) bool) error {
	return t.withClient(0, func(db *thunder.Client) error {
		return launch.Await(ctx, 3*time.Second, 2*time.Hour, func() error {
			status, err := db.Cluster(ctx)
			if err == nil && !wanted(status) {
				return fmt.Errorf("the status is still %+v", *status)
			}
			return err
		})
	})
}
