package coordinator

import (
	"math"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file divides a call into runs. It has no side effects.

const (
	// maxLockedKeys limits a run of writes that read their keys, so that slow replicas delay few other writes.
	maxLockedKeys = caspaxos.MaxBatch
	// maxBlindWrites limits a run of blind writes, and so the trace of an entry that stands for all of them.
	maxBlindWrites = 1 << 14
)

// run describes adjacent operations of a call that share a path, and so wait for the store or the replicas
// only once.
type run struct {
	path   path
	length int
	limit  int // It is the most operations that the run may have.
	need   int // It is the Need of the first operation.
	// isMixable says that each operation may be in a run that has both plain and dependent writes.
	isMixable bool
}

// runOf returns the run of a single operation.
func runOf(f pathFacts, op *kv.Op) run {
	r := run{path: choosePath(f), length: 1, need: op.Need}
	switch {
	case r.path == pathQuorum && f.kind == opkind.Blind:
		r.limit = maxBlindWrites
	case r.path == pathQuorum, r.path == pathPaxos, r.path == pathCreate, r.path == pathAlone:
		r.limit = maxLockedKeys
	default:
		r.limit = math.MaxInt
	}
	// The transfer of a large value would keep the promises of the dependent writes open.
	isSmallPlainWrite := r.path == pathQuorum && f.kind.Plain() && len(op.Value) < timelimit.LargeTransfer
	r.isMixable = (isSmallPlainWrite || r.path == pathPaxos) && op.Need == 0 && !f.isOnlyReplica
	return r
}

// join returns the run that has the operations of r and next, and reports whether there is one.
func (r run) join(next run) (joined run, ok bool) {
	joined = r
	joined.length += next.length
	joined.limit = min(r.limit, next.limit)
	joined.isMixable = r.isMixable && next.isMixable
	switch {
	case joined.length > joined.limit:
		return r, false
	case r.path != next.path:
		joined.path = pathPaxos
		return joined, joined.isMixable
	case r.path == pathPaxos, r.path == pathCreate:
		return joined, r.need == next.need
	}
	return joined, true
}

// nextRun returns how many of the first operations run together, and their path.
func (c *Coordinator) nextRun(s *topology.State, ops []kv.Op) (p path, length int) {
	first := c.factsOf(s, &ops[0], inRun)
	r := runOf(first, &ops[0])
	var links *keyLinks // It is nil if the run does not write.
	if len(ops) > 1 && r.limit <= maxBlindWrites {
		links = newKeyLinks(ops[:min(len(ops), r.limit)])
		defer links.free()
		links.linkNext()
	}
	spaceIsLow := c.Space.AnyLow()
	for r.length < len(ops) {
		op := &ops[r.length]
		joined, ok := r.join(runOf(c.factsOf(s, op, inRun), op))
		if ok && links != nil {
			previous := links.linkNext()
			ok = previous == none || (r.path != pathAlone && mayShareEntry(&ops[previous], op, spaceIsLow))
		}
		if !ok {
			break
		}
		r = joined
	}
	if r.length == 1 {
		first.arrival = outsideRun
		return choosePath(first), 1
	}
	return r.path, r.length
}

// mayShareEntry reports whether two successive writes of a key may be stored as one entry. They then succeed
// or fail together. So a plain write is not tied to another that a store is more likely to refuse.
func mayShareEntry(earlier, later *kv.Op, spaceIsLow bool) bool {
	earlierKind := opkind.Of(earlier)
	laterKind := opkind.Of(later)
	switch {
	case earlierKind == opkind.Create, earlier.Need != later.Need:
		return false
	case !earlierKind.Plain() && !laterKind.Plain():
		return true
	case !earlierKind.Plain() || !laterKind.Plain():
		return !spaceIsLow
	case later.Verb == kv.Delete:
		return true
	}
	takesMoreSpace := earlier.Verb == kv.Delete || len(later.Value) > len(earlier.Value)
	mayBeRefused := spaceIsLow || len(later.Value) >= timelimit.LargeTransfer
	return !takesMoreSpace || !mayBeRefused
}

// groupable reports whether ops are a few small writes, each to a majority of its replicas.
func groupable(ops []kv.Op) bool {
	if len(ops) == 0 || len(ops) > maxGroupOps {
		return false
	}
	total := 0
	for i := range ops {
		kind := opkind.Of(&ops[i])
		size := sizeOf(&ops[i])
		isSmallWrite := (kind.Plain() || kind == opkind.Dependent) && size < timelimit.LargeTransfer
		if !isSmallWrite || ops[i].Need != 0 {
			return false
		}
		total += size
	}
	return total <= maxGroupBytes
}
