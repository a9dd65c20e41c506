package claim

import "github.com/thunderdb/thunderdb/kv"

// MayBypassOwner reports whether an operation stores, rewrites or releases a claim, and can run at another replica than its
// key's owner. A contended claim cannot, because it tells the owner to divert writes.
func MayBypassOwner(op *kv.Op) bool {
	if op.Verb == kv.Update {
		return op.Change.Func == KeyFunction && len(op.Change.Args) > 0 && !isContended(op.Change.Args[0])
	}
	return op.Verb == kv.Put && op.If != nil && Is(&op.Entry) && !isContended(op.ContentType)
}
