package antientropy

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// step is the part of a round that one exchange compares.
type step struct {
	pair       Pair
	partitions []int
}

// stepsOf divides a repair round into steps. It alternates between the remote replicas, so that the work is
// spread evenly even if only one of them is behind. start, in [0,1), selects the partitions to begin with, so
// that nodes rarely copy the same entries at the same time.
func stepsOf(pairs []Pair, start float64) []step {
	var layers [][]step
	for _, pair := range pairs {
		for i, chunk := range slices.Collect(slices.Chunk(pair.Partitions, digestsAtOnce)) {
			if i == len(layers) {
				layers = append(layers, nil)
			}
			layers[i] = append(layers[i], step{pair, chunk})
		}
	}
	first := int(start * float64(len(layers)))
	return slices.Concat(slices.Concat(layers[first:], layers[:first])...)
}

// roundProgress counts the comparisons of a round, one for each partition and replica. The zero value means
// that no round is in progress.
type roundProgress struct {
	done, total int
	estimator   progress.Estimator
}

func (p *roundProgress) estimate() progress.Estimate {
	if p.total == 0 {
		return progress.Estimate{}
	}
	const almost = 0.99 // The last entries may not have been stored yet.
	e := p.estimator.Observe(time.Now(), float64(p.done), float64(p.total))
	e.Share = min(e.Share, almost)
	return e
}

// beginProgress starts to report the progress of a round.
func (r *Repairer) beginProgress(steps []step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = roundProgress{}
	for _, s := range steps {
		r.progress.total += len(s.partitions)
	}
	r.progress.estimate() // This sets the baseline.
}

// endProgress is called when a round ends, or can no longer succeed.
func (r *Repairer) endProgress() { r.beginProgress(nil) }

func (r *Repairer) countComparison() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.done++
}
