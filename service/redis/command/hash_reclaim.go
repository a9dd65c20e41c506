package command

import (
	"bytes"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// reclaimFields is how many expired fields one operation removes from a large hash.
const reclaimFields = 256

// reclaimCommand is not one that clients can call. Its reply is 1 if expired fields are left, and otherwise 0.
func reclaimCommand() *Command {
	return &recovering([]Command{define("hash reclaim", 2, oneKey, Modify, reclaim, "")})[0]
}

func reclaim(ks Keyspace, args [][]byte) resp.Value {
	if e := ks.Get(args[1]); e == nil || !collection.HasFieldTTLs(e) {
		return resp.Int(0)
	}
	hash, err := open(ks, args[1], collection.Hash)
	if err != nil {
		return resp.Fail(err)
	}
	if hash.expired == 0 {
		return resp.Int(0)
	}
	if hash.Paged() {
		hash.dropsExpiredFields()
	}
	left := hash.Reclaim(reclaimFields)
	hash.save(ks)
	return resp.Int(min(left, 1))
}

// Reclaim returns the operation that removes some expired fields from the hash at a stored key. It changes
// nothing else, so it can be repeated.
func Reclaim(key []byte) kv.Op { return updateOp(key, reclaimCommand().function, nil) }

// ReclaimsMore reports whether the result of Reclaim says that expired fields are left.
func ReclaimsMore(r *kv.Result) bool {
	return r.Err == nil && bytes.Equal(r.Entry.Value, resp.Int(1).Append(nil))
}
