package service

import (
	"bytes"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Order says which of a client's pipelined commands must take effect one after the other.
type Order uint8

const (
	// AcrossKeys orders all commands, as Redis does.
	AcrossKeys Order = iota
	// WithinSlot orders the commands of each hash slot, as Redis Cluster does.
	WithinSlot
	// WithinKey orders the commands of each key.
	WithinKey
)

// schedule divides operations into turns. Those of one turn may be sent together, because the node keeps the order of each key.
type schedule struct {
	// turns has the turn of each operation, and count is the number of turns.
	turns []int
	count int
	// leads marks the operations that need not follow any other.
	leads []bool
}

// schedule returns the fewest turns that keep the order AcrossKeys or WithinSlot.
func (o Order) schedule(ops []kv.Op) schedule {
	s := schedule{turns: make([]int, len(ops)), leads: make([]bool, len(ops))}
	var lastOfSlot map[int]int
	if o == WithinSlot {
		lastOfSlot = make(map[int]int, len(ops))
	}
	for i := range ops {
		previous := i - 1
		follows := i > 0
		if o == WithinSlot {
			slot := keyhash.Slot(string(namespace.ClientKey(ops[i].Key)))
			previous, follows = lastOfSlot[slot]
			lastOfSlot[slot] = i
		}
		switch {
		case !follows:
			s.leads[i] = true
		case bytes.Equal(ops[previous].Key, ops[i].Key):
			s.turns[i] = s.turns[previous]
		default:
			s.turns[i] = s.turns[previous] + 1
		}
		s.count = max(s.count, s.turns[i]+1)
	}
	return s
}

// start returns how many operations come before the first one that must wait.
func (s *schedule) start() int {
	for i, turn := range s.turns {
		if turn > 0 {
			return i
		}
	}
	return len(s.turns)
}
