package command

import (
	"strconv"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
)

// This file has the rules of Redis Cluster that apply to both connections and scripts.

const (
	// ErrSelectInCluster is the reply to a cluster client that selects a database other than 0.
	ErrSelectInCluster = resp.Error("ERR SELECT is not allowed in cluster mode")

	errForeignCursor = resp.Error("ERR invalid cursor: it belongs to other hash slots than this server has now; " +
		"fetch the slot map and restart the scan on all masters")
)

// CheckInCluster returns an error if a call uses another database, which Redis Cluster does not have.
func (c *Command) CheckInCluster(args [][]byte) error {
	switch c.Name {
	case "move":
		return resp.Error("ERR MOVE is not allowed in cluster mode")
	case "copy":
		if to, err := copyDestination(0, args); err == nil && to.db != 0 {
			return resp.Error("ERR Copying to another database is not allowed in cluster mode")
		}
	}
	return nil
}

// Scope limits a listing to a range of slots, and ties its cursors to that range. The zero value has all keys.
type Scope struct {
	slots  keyhash.SlotRange
	format keyscan.Format
}

// NewScope returns the scope of a range. r may be nil if the range is zero.
func NewScope(slots keyhash.SlotRange, r *ring.Ring) Scope {
	if slots.IsZero() {
		return Scope{}
	}
	return Scope{slots: slots, format: keyscan.Format{Shard: slots.ID(), Partitions: uint64(r.Partitions())}}
}

func (s Scope) formatCursor(cursor keyscan.Cursor) string {
	return strconv.FormatUint(s.format.Encode(cursor), 10)
}

// parseCursor returns a cursor of SCAN, or an error reply.
func (s Scope) parseCursor(text []byte) (keyscan.Cursor, error) {
	n, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return keyscan.Cursor{}, resp.Error("ERR invalid cursor")
	}
	cursor, ok := s.format.Decode(n)
	if !ok {
		return keyscan.Cursor{}, errForeignCursor
	}
	return cursor, nil
}

// scope returns what the step's listings cover. For a script, declared keys decide, because during a failover a port
// can run the job of another shard.
func (h *host) scope() Scope {
	slots := h.job.Slots
	if slots.IsZero() {
		return Scope{}
	}
	if h.kind == StepCommand {
		return NewScope(slots, h.engine.cluster.Keys.Ring())
	}
	for _, step := range h.job.Steps {
		if step.Kind != StepScript && step.Kind != StepReadOnlyScript {
			continue
		}
		if keys, _, _ := SplitScriptArgs(step.Args[1:]); len(keys) > 0 {
			slots = keyhash.SlotRangeOf(keyhash.Slot(string(keys[0])), slots.Parts)
			break
		}
	}
	return NewScope(slots, h.engine.cluster.Keys.Ring())
}
