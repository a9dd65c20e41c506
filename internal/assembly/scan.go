package assembly

import (
	"github.com/thunderdb/thunderdb/internal/redis/keyscan"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// FindSlowPeersWith is called by node.Node.Attach.
func (l nodeLayer) FindSlowPeersWith(isSlow func(name string) bool) { l.process.isSlowPeer = isSlow }

// newBookmarks returns what SCAN needs to page in key order. The transaction layer must be attached.
func (p *Process) newBookmarks() *keyscan.Bookmarks {
	return keyscan.NewBookmarks(p.Node, keyscan.Cluster{
		Slow: p.isSlowPeer,
		Upgraded: func() bool {
			return p.checkFeature(feature.KeyRanges, "SCAN in key order") == nil && allScanByKey(p.pool.View(), p.Node.Ring())
		},
	})
}

// allScanByKey reports whether no known node runs release 0.6.0 or earlier, which announce no kind of store, or holds
// the feature level in order to return to one. r may be nil.
func allScanByKey(view *membership.View, r *ring.Ring) bool {
	for _, n := range view.Nodes() {
		if n.Store != 0 && !n.Levels.Held {
			continue
		}
		isMember := r != nil && r.Index(n.Name) >= 0
		if isMember || n.Status != membership.Down {
			return false
		}
	}
	return true
}
