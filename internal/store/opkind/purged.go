package opkind

import (
	"github.com/thunderdb/thunderdb/kv"
)

// This file lets a replica tell a reader the time below which a missing key's writes may have been purged. The
// time travels in the expiry of the missing entry, which has no other use. This is part of the peer protocol.

// AsksPurgeTime reports whether an operation's result depends on that time.
func AsksPurgeTime(op *kv.Op) bool { return SeesTombstones(op) && op.If.Since != 0 }

// ReportPurgeTime adds a Version.Time to a replica's answer, unless that is an entry which a client has written.
func ReportPurgeTime(e *kv.Entry, below uint64) {
	if !e.Version.Written() {
		e.Expires = int64(below)
	}
}

// TakePurgeTime removes the reported time from a replica's answer. It returns 0 if there is none.
func TakePurgeTime(e *kv.Entry) (below uint64) {
	if !e.Version.Written() {
		below = uint64(e.Expires)
		e.Expires = 0
	}
	return below
}
