// Package storescan supports tasks that look through a node's own store. A [Scanner] paces their scans, so that they
// leave most of the time to clients, and a [Schedule] remembers when to look at a key again.
package storescan

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// Scanner reads partitions one at a time, and rests in proportion to the time that they take. It never
// interrupts the read of a partition. It is not safe for concurrent use.
type Scanner struct {
	// OneIn limits the scanner to one part in OneIn of the time. It must be positive.
	OneIn int
	// Burst is how much working time the scanner can save up while it is idle.
	Burst time.Duration

	notBefore time.Time     // The next read may start at this time.
	exempt    time.Duration // The current read has spent this long in Exempt.
}

// Survey returns the partitions that are worth reading, as [kv.Occupied] does, or all of them if that fails.
// It does not wait for the pace, but its duration counts as work.
func (s *Scanner) Survey(ctx context.Context, store kv.Scanner, partitions []int) []int {
	s.charge(func() {
		if occupied, err := kv.Occupied(ctx, store, partitions); err == nil {
			partitions = occupied
		}
	})
	return partitions
}

// Step calls read for as many partitions as the pace allows without waiting, and returns the others. It starts
// no read once Burst has passed or ctx is done, so it suits a loop that has other duties.
func (s *Scanner) Step(ctx context.Context, partitions []int, read func(partition int)) (rest []int) {
	began := time.Now()
	for i, partition := range partitions {
		now := time.Now()
		if ctx.Err() != nil || now.Before(s.notBefore) || now.Sub(began) > s.Burst {
			return partitions[i:]
		}
		s.charge(func() { read(partition) })
	}
	return nil
}

// All surveys partitions and calls read for the occupied ones, waiting as the pace requires. It returns how long
// it has worked. It skips damaged partitions, and stops at any other error of read, or with the error of ctx if that is done during a wait.
func (s *Scanner) All(ctx context.Context, store kv.Scanner, partitions []int, read func(partition int) error) (worked time.Duration, err error) {
	if !s.wait(ctx) {
		return 0, ctx.Err()
	}
	began := time.Now()
	partitions = s.Survey(ctx, store, partitions)
	worked = time.Since(began)
	for _, partition := range partitions {
		if !s.wait(ctx) {
			return worked, ctx.Err()
		}
		worked += s.charge(func() { err = read(partition) })
		if err != nil && !errors.Is(err, damage.ErrPartition) {
			return worked, err
		}
	}
	return worked, nil
}

// Exempt calls f from within a read, and does not count its duration as work.
func (s *Scanner) Exempt(f func()) {
	began := time.Now()
	f()
	s.exempt += time.Since(began)
}

// wait reports whether the next read became due before ctx was done.
func (s *Scanner) wait(ctx context.Context) bool {
	d := time.Until(s.notBefore)
	return d <= 0 || sleep.For(ctx, d)
}

// charge calls work, postpones the next read accordingly, and returns the time that it has counted.
func (s *Scanner) charge(work func()) time.Duration {
	began := time.Now()
	factor := time.Duration(s.OneIn)
	if earliest := began.Add(-factor * s.Burst); s.notBefore.Before(earliest) {
		s.notBefore = earliest
	}
	s.exempt = 0
	work()
	took := time.Since(began) - s.exempt
	s.notBefore = s.notBefore.Add(factor * took)
	return took
}
