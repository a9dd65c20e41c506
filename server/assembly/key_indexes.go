package assembly

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
)

// hasKeyIndexes implements service.Engines.HasKeyIndexes. It takes this node's store as typical of the disk stores.
func (p *Process) hasKeyIndexes() bool {
	index := derived.KeyIndexOf(p.store)
	return index != nil && index.Usable() && allOnDisk(p.pool.View())
}

// allOnDisk reports whether every node that is up has the disk store.
func allOnDisk(view *membership.View) bool {
	return !slices.ContainsFunc(view.Nodes(), func(n membership.Node) bool {
		return n.Status != membership.Down && storekind.Kind(n.Store) != storekind.Disk
	})
}
