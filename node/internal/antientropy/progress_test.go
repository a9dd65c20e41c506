package antientropy

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// slowReplica is an empty replica whose digests take time.
type slowReplica struct {
	Replica
	delay time.Duration
	err   error
}

func (slowReplica) Name() string { return "slow" }

func (r slowReplica) Digests(_ context.Context, partitions []int) ([]Digest, error) {
	time.Sleep(r.delay)
	return make([]Digest, len(partitions)), r.err
}

type fixedPairs []Pair

func (fixedPairs) Partitions() []int                 { return nil }
func (w fixedPairs) Pairs() []Pair                   { return w }
func (fixedPairs) Refused(context.Context, [][]byte) {}

// All the work is with one of two replicas, and takes 80 seconds.
func TestProgressOfARound(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{"50%, about 41 seconds left": nil, "0%": errors.New("down")} {
		synctest.Test(t, func(t *testing.T) {
			partitions := make([]int, 8*digestsAtOnce)
			work := fixedPairs{
				{Remote: slowReplica{delay: 10 * time.Second}, Partitions: partitions},
				{Remote: slowReplica{err: err}, Partitions: partitions},
			}
			r := NewRepairer(Config{Random: func() float64 { return 0.7 }}, work, Local{Replica: slowReplica{}}, hclog.NewNullLogger())
			go r.round(t.Context())
			time.Sleep(41 * time.Second)
			if got := r.Stats().Progress.String(); got != want {
				t.Errorf("halfway, the progress is %q, want %q", got, want)
			}
			time.Sleep(40 * time.Second)
			if stats := r.Stats(); stats.Rounds != 1 || stats.Progress.Share != 0 {
				t.Errorf("after the round: %+v", stats)
			}
		})
	}
}
