package coordinator

import (
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file decides how an operation is run. It has no side effects.

// path is a way to run one operation, or a run of several.
type path uint8

const (
	// pathRefuse fails operations with peer.ErrStale, because this node is not a replica of their keys.
	pathRefuse path = iota
	// pathUnsupported fails operations that need a newer release, or a function that this node lacks.
	pathUnsupported
	// pathRead reads one key (get.go).
	pathRead
	// pathReadMany reads several keys with one call to each replica (getall.go).
	pathReadMany
	// pathAlone runs one write of any kind, or a run of dependent writes, on their keys' only replica (write_alone.go).
	pathAlone
	// pathQuorum runs writes that need a single round (write.go).
	pathQuorum
	// pathPaxos runs writes that depend on their keys' entries (conditional.go), and the plain writes among
	// them (mixed.go).
	pathPaxos
	// pathCreate runs the writes of a bulk load that skips existing keys (create.go).
	pathCreate
)

// arrival is how an operation has reached the coordinator.
type arrival uint8

const (
	// throughOne means that it came through [Coordinator.One].
	throughOne arrival = iota
	// outsideRun means that it came through [Coordinator.All], and shares no work with other operations.
	outsideRun
	// inRun means that it came through [Coordinator.All], and is part of a run (run.go).
	inRun
)

// pathFacts is everything on which an operation's path depends.
type pathFacts struct {
	kind          opkind.Kind
	arrival       arrival
	isReplica     bool // This node may coordinate the key.
	isOnlyReplica bool // No other node holds the key under any live ring.
	needsSeveral  bool // The operation asks for more than one replica.
	lacksFunction bool // It is an Update whose function this node does not have.
}

// choosePath returns the path of an operation.
func choosePath(f pathFacts) path {
	switch {
	case !f.isReplica:
		return pathRefuse
	case f.kind == opkind.Read && f.arrival == inRun:
		return pathReadMany
	case f.kind == opkind.Read:
		return pathRead
	case f.kind == opkind.Other, f.lacksFunction:
		return pathUnsupported
	case f.kind == opkind.Barrier:
		return pathPaxos
	case f.kind == opkind.Create && f.arrival != throughOne:
		return pathCreate
	case f.kind.Plain() && f.arrival == inRun: // Even a single replica then gets all entries in one call.
		return pathQuorum
	case f.kind == opkind.Blind && f.arrival == outsideRun: // Unlike pathAlone, it replaces a claim whose journal is down.
		return pathQuorum
	case f.isOnlyReplica && !f.needsSeveral:
		return pathAlone
	case f.kind.Plain():
		return pathQuorum
	}
	return pathPaxos
}

// factsOf returns the facts about an operation under a ring state.
func (c *Coordinator) factsOf(s *topology.State, op *kv.Op, arrival arrival) pathFacts {
	partition := s.Ring.Partition(op.Key)
	f := pathFacts{
		kind:          opkind.Of(op),
		arrival:       arrival,
		isOnlyReplica: alone(s, partition),
		needsSeveral:  op.Need > 1,
		lacksFunction: c.evaluator.lacksFunction(op),
	}
	if arrival == throughOne {
		f.isReplica = s.Coordinates(c.Self.ID, partition)
	} else {
		f.isReplica = s.Reads(c.Self.ID, partition)
	}
	return f
}

// alone reports whether this node is the only replica of a partition under all live rings.
func alone(s *topology.State, partition int) bool {
	replicas := s.Ring.Replicas(partition)
	return len(s.Live) == 1 && len(replicas) == 1 && replicas[0] == s.Self
}

// allAlone reports whether this node is the only replica of all keys, and no operation asks for more.
func allAlone(s *topology.State, ops []kv.Op) bool {
	if len(s.Live) > 1 || s.Ring.Copies() > 1 {
		return false
	}
	for i := range ops {
		if ops[i].Need > 1 || !alone(s, s.Ring.Partition(ops[i].Key)) {
			return false
		}
	}
	return true
}
