//go:build long && !race

package topology

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestThousandNodesCompleteChangesDuringChurn(t *testing.T) {
	inWorld(t, func(w *world) { simulateChurn(w, 1000, kv.DefaultPartitions, 30*time.Second) })
}

func TestThousandNodesJoinTrafficIsLinear(t *testing.T) {
	small, large := measureJoin(t, 100), measureJoin(t, 1000)
	if large.bytes > 13*small.bytes {
		t.Errorf("ten times the nodes cost %+v, up from %+v", large, small)
	}
}
