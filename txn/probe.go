package txn

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// MayExist reports whether a stored key exists or is claimed. It involves no executor, and returns false if the
// key cannot be read.
func (l *Layer) MayExist(ctx context.Context, key []byte) bool {
	if !l.running() {
		return false
	}
	read := l.node.DoAll(ctx, []kv.Op{storage.GetOp(key)})[0]
	return read.Err == nil || errors.Is(read.Err, claim.ErrClaimed)
}
