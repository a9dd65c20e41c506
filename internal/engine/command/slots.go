package command

import (
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/hashslot"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/ring"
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
	slots      hashslot.Range
	partitions uint64
}

// NewScope returns the scope of a range. r may be nil if the range is zero.
func NewScope(slots hashslot.Range, r *ring.Ring) Scope {
	if slots.IsZero() {
		return Scope{}
	}
	return Scope{slots: slots, partitions: uint64(r.Partitions())}
}

// positionHashBits is the size of the hash that a position has besides its partition.
const positionHashBits = 32

// formatCursor packs the range's ID and a position without gaps, because some clients keep a cursor in a float64.
func (s Scope) formatCursor(position uint64) string {
	cursor := position
	if !s.slots.IsZero() && position != 0 {
		tagged := s.slots.ID()<<positionHashBits | position/ring.MaxPartitions
		cursor = tagged*s.partitions + position%ring.MaxPartitions
	}
	return strconv.FormatUint(cursor, 10)
}

// parseCursor returns the position of a cursor, or an error reply.
func (s Scope) parseCursor(text []byte) (uint64, error) {
	cursor, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return 0, resp.Error("ERR invalid cursor")
	}
	if s.slots.IsZero() || cursor == 0 {
		return cursor % maxCursor, nil
	}
	tagged := cursor / s.partitions
	if tagged>>positionHashBits != s.slots.ID() {
		return 0, errForeignCursor
	}
	return uint64(uint32(tagged))*ring.MaxPartitions + cursor%s.partitions, nil
}

// scope returns what a script's listings cover. Declared keys decide, because during a failover a port
// can run the job of another shard.
func (h *host) scope() Scope {
	slots := h.job.Slots
	if slots.IsZero() {
		return Scope{}
	}
	for _, step := range h.job.Steps {
		if step.Kind != StepScript && step.Kind != StepReadOnlyScript {
			continue
		}
		if keys, _, _ := SplitScriptArgs(step.Args[1:]); len(keys) > 0 {
			slots = hashslot.RangeOf(hashslot.Of(string(keys[0])), slots.Parts)
			break
		}
	}
	return NewScope(slots, h.engine.cluster.Keys.Ring())
}
