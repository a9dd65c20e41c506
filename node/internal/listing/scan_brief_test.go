package listing

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestOnlyScansOfFewIndexedKeysAreBrief(t *testing.T) {
	t.Parallel()
	folder := []byte("a/")
	for name, test := range map[string]struct {
		req  ListRequest
		ask  peer.ScanRequest
		want bool
	}{
		"a folder":           {ListRequest{Prefix: folder}, peer.ScanRequest{Limit: 1250}, true},
		"a short page":       {ListRequest{Order: peer.ByKey}, peer.ScanRequest{Limit: 13}, true},
		"a reverse page":     {ListRequest{Order: peer.ByKeyDescending}, peer.ScanRequest{Limit: 13}, true},
		"a long sorted page": {ListRequest{Order: peer.ByKey}, peer.ScanRequest{Limit: peer.BriefEntries + 1}, false},
		"a database":         {ListRequest{}, peer.ScanRequest{Limit: 13}, false},
		"a later round":      {ListRequest{Prefix: folder}, peer.ScanRequest{Partition: 1}, false},
		"changes":            {ListRequest{Prefix: folder, Since: 1}, peer.ScanRequest{}, false},
		"internal keys":      {ListRequest{Prefix: folder, DB: int(namespace.Internal)}, peer.ScanRequest{}, false},
	} {
		if got := mayBeBrief(&listing{ListRequest: test.req}, &test.ask); got != test.want {
			t.Errorf("%s: brief is %t, want %t", name, got, test.want)
		}
	}
}
