package command

import (
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// MaxKey is the maximum length of a key in bytes, as over HTTP.
const MaxKey = 1024

// Check returns an error reply if an operation's key is invalid or the client may not perform it.
// An Update also needs the read permission, because its reply can reveal the value.
func Check(g *auth.Grant, op *kv.Op) error {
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

// CheckDB returns an error reply for any database index but 0.
func CheckDB(index []byte) error {
	n, err := ParseInt(index)
	if err == nil && n != 0 {
		err = resp.Error("ERR DB index is out of range")
	}
	return err
}
