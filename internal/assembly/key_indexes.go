package assembly

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
)

// keyIndexes implements service.KeyIndexes. It takes this node's store as typical of the stores of its kind.
type keyIndexes struct{ p *Process }

func (k keyIndexes) Usable() bool {
	lacksIndex := func(n membership.Node) bool {
		return n.Status != membership.Down && storekind.Kind(n.Store) != storekind.Disk
	}
	return derived.KeyIndexOf(k.p.store) != nil && !slices.ContainsFunc(k.p.pool.View().Nodes(), lacksIndex)
}
