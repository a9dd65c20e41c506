package ringrules

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// refusedStores warns of nodes that the ring will never admit, because only they or only the members use Memcached.
func refusedStores(r *ring.Ring, view *membership.View) (out []StoreWarning) {
	for _, n := range view.Nodes() {
		if n.Status == membership.Down || r.IndexOf(n.Storage) >= 0 {
			continue
		}
		kind := StoreOf(view, n.Name)
		fits := (kind == storekind.Memcached) == r.Record().Cache
		if fits || kind == storekind.Persistent {
			continue
		}
		out = append(out, StoreWarning{
			Node: n.Name,
			What: fmt.Sprintf("%s cannot join with the %s store, because a cluster cannot mix Memcached with other stores", n.Name, kind),
			Do:   fmt.Sprintf("Restart it with `%s`.", StoreForNewNodes(r, view).Flag()),
		})
	}
	return out
}
