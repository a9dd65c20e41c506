package node

import (
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
)

func TestScanRejectsUnknownPartitions(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 1, 1)
	for _, asked := range []peer.ScanRequest{{Partition: -1, Until: 1}, {Until: testPartitions + 1}} {
		asked.Ring, asked.Limit, asked.Bytes = c.nodes()[0].keeper.State().Version(), 1, 1
		if _, err := c.nodes()[0].Scan(t.Context(), asked); err == nil {
			t.Errorf("%+v is answered", asked)
		}
	}
}
