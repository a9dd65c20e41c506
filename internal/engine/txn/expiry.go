package txn

import (
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// Expired returns the expiry that a Set of a key would have to report, or 0; see kv.Result.Expired.
func (tx *Tx) Expired(key []byte) int64 { return opkind.Unreported(tx.visible(tx.key(key)), tx.w.now) }

// reap performs [opkind.NewReap].
func (tx *Tx) reap(key []byte) {
	if s := tx.key(key); tx.Expired(key) != 0 {
		tx.write(s, &kv.Entry{Key: s.entry.Key, Version: tx.w.nextVersion(s, tx.w.began), Expires: opkind.Reaped, Deleted: true})
	}
}

// Replaced appends a result's Existed and Expired. Below feature.Notifications, that is a flag.
func (e *Encoder) Replaced(r *kv.Result) {
	if r.Expired == 0 {
		e.Bool(r.Existed)
	} else {
		e.Uint(uint64(r.Expired))
	}
}

// Replaced reads a result's Existed and Expired.
func (d *Decoder) Replaced(r *kv.Result) {
	n := int64(d.Uint())
	if r.Existed = n == 1; n > 1 {
		r.Expired = n
	}
}
