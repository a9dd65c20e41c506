package command

import (
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// MaxKey is the maximum length of a key in bytes, as over HTTP.
const MaxKey = 1024

// Check returns an error reply if an operation's stored key is invalid or the client may not perform it.
// An Update also needs the read permission, because its reply can reveal the value.
func Check(g *auth.Grant, op *kv.Op) error {
	if key := namespace.ClientKey(op.Key); len(key) != len(op.Key) {
		op = &kv.Op{Verb: op.Verb, Entry: kv.Entry{Key: key}}
	}
	switch {
	case len(op.Key) == 0:
		return resp.Error("ERR an empty key is not supported")
	case len(op.Key) > MaxKey:
		return resp.Error("ERR the key is longer than 1024 bytes")
	}
	err := g.CheckOp(op)
	if err == nil && op.Verb == kv.Update {
		err = g.Check(auth.Read)
	}
	if err != nil {
		return Rejection(err)
	}
	return nil
}
