package ringrules

import (
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// The code in durability*.go finds out from gossip which stores the members use, and which keys are at risk because
// only some of those stores are persistent.

// StoreOf returns the kind of store that a node has announced last. It is Unknown for a node that has been down
// since this one started.
func StoreOf(view *membership.View, name string) storekind.Kind {
	seen, known := view.Find(name)
	announced := storekind.Kind(seen.Store)
	switch {
	case !known:
		return storekind.Unknown
	case announced.String() != "":
		return announced
	case seen.Lasts: // This build does not know the kind.
		return storekind.Persistent
	}
	return storekind.Memory
}

// StoreForNewNodes returns the kind of store to recommend. It is Memory only if all members are known to use that.
func StoreForNewNodes(r *ring.Ring, view *membership.View) storekind.Kind {
	members := map[storekind.Kind]int{}
	for _, m := range r.Members() {
		members[StoreOf(view, m.Name)]++
	}
	switch {
	case r.Record().Cache:
		return storekind.Memcached
	case members[storekind.Memory] == len(r.Members()):
		return storekind.Memory
	case members[storekind.Redis] > members[storekind.Disk]+members[storekind.Persistent]:
		return storekind.Redis
	}
	return storekind.Disk
}
