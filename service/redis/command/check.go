package command

import (
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// MaxKey is the maximum length of a key in bytes.
const MaxKey = validate.MaxKey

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
		return resp.Error("ERR the key is longer than 1024 bytes; " + validate.LongKeyAdvice)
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

// Authorize returns an error reply unless the keys of a call are valid, and the client may use them.
func (c *Command) Authorize(g *auth.Grant, db namespace.ID, args [][]byte) error {
	op := kv.Op{Verb: kv.Update}
	switch {
	case c.Access == Read:
		op.Verb = kv.Get
	case c.writeOnly, c.Access == Remove, c.Access == Overwrite && (g.Check(auth.Read) == nil || !c.readsKey(args)):
		op.Verb = kv.Put
	}
	for _, op.Key = range c.storedKeys(db, args) {
		if err := Check(g, &op); err != nil {
			return err
		}
	}
	if _, store := c.SortKeys(args); store != nil {
		return Check(g, &kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: db.Key(store)}})
	}
	return nil
}

// readsKey reports whether a call of an Overwrite command depends on its key, as SET with NX does.
func (c *Command) readsKey(args [][]byte) bool {
	r := recorder{environment: environment{now: 1, reserve: func(int) error { return nil }}, ops: new([]kv.Op)}
	c.Run(&r, args)
	return r.read
}

// CheckPublish returns an error reply unless a channel is valid, and the client may publish to it.
func CheckPublish(g *auth.Grant, channel []byte) error {
	if len(channel) > MaxKey {
		return ErrChannelLength
	}
	if err := g.CheckPublish(channel); err != nil {
		return Rejection(err)
	}
	return nil
}
