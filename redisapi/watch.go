package redisapi

import (
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// watched is the state of a key when it was watched.
type watched struct {
	// version is that of its last write, or zero if none is known.
	version kv.Version
	// tombstone says that the key was missing and version covers deletes and expired entries, so
	// that a key that is created and removed again counts as changed.
	tombstone bool
}

// pinner is a Node that purges tombstones, and can postpone that.
type pinner interface {
	PinTombstones() (since int64, release func())
}

var _ pinner = (*node.Node)(nil)

// pin keeps the tombstones that were written since a connection's first WATCH.
type pin struct {
	since   int64
	release func()
}

// condition returns the condition that the key has not changed. since is as in kv.Condition.
func (w watched) condition(since int64) *kv.Condition {
	if w.tombstone {
		return &kv.Condition{Match: []kv.Version{w.version}, Matches: true, Tombstones: true, Since: since}
	}
	return command.IfVersion(w.version) // which also fails once the key has expired
}

// needsUpgrade reports whether an operation was refused because some nodes run an older release.
// WATCH then only checks that a missing key is still missing.
func needsUpgrade(r node.Reply) bool { return errors.Is(r.Err, feature.ErrDisabled) }

func watch(c *conn, args [][]byte) error {
	if c.tx != nil {
		return resp.Error("ERR WATCH inside MULTI is not allowed")
	}
	if n, ok := c.s.node.(pinner); ok && c.pin.release == nil {
		c.pin.since, c.pin.release = n.PinTombstones()
	}
	keys := make([][]byte, len(args)-1)
	for i := range keys {
		keys[i] = c.planner.DB.Key(args[i+1])
	}
	states, err := c.observe(keys, 0)
	if err != nil {
		c.exchange.watchFailed = true // an EXEC that was already sent must not run unguarded
		return err
	}
	if c.watches == nil {
		c.watches = map[string]watched{}
	}
	for i, key := range keys {
		if _, again := c.watches[string(key)]; !again {
			c.watches[string(key)] = states[i]
		}
	}
	c.out.OK()
	return nil
}

func unwatch(c *conn, _ [][]byte) error {
	c.clearWatches()
	c.out.OK()
	return nil
}

func (c *conn) clearWatches() {
	if c.pin.release != nil {
		c.pin.release()
	}
	c.watches, c.pin, c.exchange.watchFailed = nil, pin{}, false
}

// watchesUnchanged reports whether all watched keys are as they were.
func (c *conn) watchesUnchanged() (bool, error) {
	var keys [][]byte
	for key := range c.watches {
		keys = append(keys, []byte(key))
	}
	states, err := c.observe(keys, c.pin.since)
	for i, now := range states {
		was := c.watches[string(keys[i])]
		purged := was.tombstone && now.tombstone && !now.version.Written() && now.version.Time < kv.Reading(c.pin.since)
		if now != was && !purged {
			return false, nil
		}
	}
	return err == nil, err
}

// observe reads the current state of stored keys. since is as in kv.Condition.
func (c *conn) observe(keys [][]byte, since int64) ([]watched, error) {
	ops := make([]kv.Op, len(keys))
	for i, key := range keys {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, If: &kv.Condition{Tombstones: true, Since: since}}
		if err := command.Check(c.grant, &ops[i]); err != nil {
			return nil, err
		}
	}
	replies := c.performAll(ops)
	tombstones := !slices.ContainsFunc(replies, needsUpgrade)
	if !tombstones {
		for i := range ops {
			ops[i].If = nil
		}
		replies = c.performAll(ops)
	}
	if err := command.Failure(ops, replies); err != nil {
		return nil, err
	}
	states := make([]watched, len(keys))
	for i := range replies {
		if missing := replies[i].Err != nil; !missing || tombstones {
			states[i] = watched{replies[i].Entry.Version, missing}
		}
	}
	return states, nil
}
