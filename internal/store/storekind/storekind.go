// Package storekind names the kinds of store. A kind contains no path, address or password, so anyone may see it.
package storekind

// Kind is a kind of store. Its numbers are gossiped, so they never change.
type Kind uint8

// The kinds of store.
const (
	Unknown Kind = iota
	Memory
	// Persistent is a store that outlives its node's process, and of which nothing else is known.
	Persistent
	Disk
	Redis
	Memcached
	// Custom is a store that an embedding program supplies.
	Custom
)

// MayPersist reports whether a store can outlive its process, given whether its node guarantees that. A custom store
// can do so without the guarantee. Use the guarantee to rely on a store's data, and MayPersist to guard against its return.
func (k Kind) MayPersist(guaranteed bool) bool { return guaranteed || k == Custom }

// String returns the name that status shows. It is "" for Unknown, and for a kind of a later release.
func (k Kind) String() string {
	switch k {
	case Memory:
		return "memory"
	case Persistent:
		return "persistent"
	case Disk:
		return "disk"
	case Redis:
		return "redis"
	case Memcached:
		return "memcached"
	case Custom:
		return "custom"
	}
	return ""
}

// Flag returns the flag that gives a new node such a store. For a kind without a flag, it selects the disk store.
func (k Kind) Flag() string {
	switch k {
	case Memory:
		return "--store memory"
	case Redis:
		return "--store redis://HOST:PORT"
	case Memcached:
		return "--store memcached://HOST:PORT"
	}
	return "--data-dir DIR"
}
