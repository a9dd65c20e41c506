package redisapi

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

// ownWrites has the latest writes of a NOLOOP connection.
type ownWrites []ownWrite

type ownWrite struct {
	key     string
	version kv.Version
	// missing is set for a deletion, until the key may have changed again.
	missing bool
}

func (o *ownWrites) add(w ownWrite) {
	excess := max(0, len(*o)+1-maxOwnWrites)
	*o = append((*o)[excess:], w)
}

// observe takes each change, and reports whether the client has caused it. That includes the newer tombstone
// that a key gets when the transaction that deleted it releases it.
func (o ownWrites) observe(change tracking.Change) (own bool) {
	for i := range o {
		w := &o[i]
		switch {
		case w.key != change.Key:
		case w.version == change.Version:
			own = true
		case change.Version.Written() && change.Version.Compare(w.version) < 0: // It precedes this write.
		case w.missing && change.Missing && change.LastValue.Compare(w.version) <= 0:
			own = true
		default:
			w.missing = false
		}
	}
	return own
}

// missChanges records that observe may not have seen all changes.
func (o ownWrites) missChanges() {
	for i := range o {
		o[i].missing = false
	}
}
