package retention

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
)

func TestClusterThresholdNeedsAReplicaOfEveryPass(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		thresholds []int64 // of the members that are up
		noMarks    bool
		want       int64
		err        error
	}{
		"all":                      {thresholds: []int64{10, 30, 20}, want: 30},
		"a majority":               {thresholds: []int64{10, 30}, want: 30},
		"a minority":               {thresholds: []int64{10}, err: peer.ErrUnavailable},
		"a minority without marks": {thresholds: []int64{10}, noMarks: true, want: 10},
	} {
		runCluster(t, name, len(test.thresholds), func(t *testing.T, nodes []*testNode) {
			for i, n := range nodes {
				n.threshold = test.thresholds[i]
				n.noMarks = test.noMarks
			}
			got, err := nodes[0].Cluster(t.Context())
			if got.Threshold != test.want || !errors.Is(err, test.err) {
				t.Errorf("got %d, %v; want %d, %v", got.Threshold, err, test.want, test.err)
			}
		})
	}
}
