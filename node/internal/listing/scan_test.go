package listing

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
)

// A page is rejected if it names partitions that were not requested, which may not exist.
func TestPageOfOtherPartitions(t *testing.T) {
	t.Parallel()
	req := peer.ScanRequest{Partition: 3, Until: 8}
	for name, c := range map[string]struct {
		page peer.ScanPage
		fits bool
	}{
		"all":          {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: 3}, {Partition: 7}}, NextPartition: 8}, true},
		"some":         {peer.ScanPage{NextPartition: 3}, true},
		"before":       {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: 2}}, NextPartition: 8}, false},
		"behind":       {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: 8}}, NextPartition: 8}, false},
		"negative":     {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: -1}}, NextPartition: 8}, false},
		"goes on far":  {peer.ScanPage{NextPartition: 1 << 30}, false},
		"goes on back": {peer.ScanPage{NextPartition: 2}, false},
	} {
		if err := within(&c.page, req); (err == nil) != c.fits || err != nil && !errors.Is(err, peer.ErrUnavailable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
