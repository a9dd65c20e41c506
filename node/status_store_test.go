package node

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestStatusNamesAStoreOnlyOnEvidence(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		meta  *membership.NodeMeta
		cache bool
		want  string
	}{
		"announced":               {meta: &membership.NodeMeta{Lasts: true, Store: uint8(storekind.Redis)}, want: "redis"},
		"never met":               {want: ""},
		"never met in a cache":    {cache: true, want: "memcached"},
		"kind of a later release": {meta: &membership.NodeMeta{Lasts: true, Store: 200}, want: "persistent"},
	} {
		record := ringtest.New(t, 3, 1).Record()
		record.Cache = test.cache
		r, err := ring.New(record)
		if err != nil {
			t.Fatal(err)
		}
		var nodes []membership.Node
		if test.meta != nil {
			nodes = append(nodes, membership.Node{Name: "s1", NodeMeta: *test.meta})
		}
		v := health.View{State: &topology.State{Ring: r}, Pool: membership.NewView(nodes)}
		if got := storeOf(&v, "s1").String(); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
