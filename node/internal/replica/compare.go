package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/recent"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Limits of one page of a listing between replicas.
const (
	pageEntries = 2000
	pageBytes   = 1 << 20
)

var _ antientropy.Replica = (*Local)(nil)

// Local adapts this node's replica for anti-entropy exchanges. Unlike a remote replica, it does not check the
// caller's ring version, because the caller is the same node.
type Local struct {
	side
	r       *Replica
	purpose admission.Purpose              // It is combined with each entry's own purpose.
	refills bool                           // It allows access to damaged partitions.
	prepare func(context.Context, []kv.Op) // It optionally tags writes; see [Replica.Refilling].
}

// access returns the context for calls to the store, which permits access to damaged partitions if l repairs them.
func (l *Local) access(ctx context.Context) context.Context {
	if l.refills {
		return damage.Repairing(ctx)
	}
	return ctx
}

// Local returns r as one side of an anti-entropy exchange. Set incoming if the exchange transfers partitions to
// this node. Entries below the GC threshold are then not rejected as delayed writes.
func (r *Replica) Local(incoming bool) *Local {
	l := &Local{r: r}
	if incoming {
		l.purpose = admission.Transfer
	}
	l.side = side{scan: l.scanStore, do: l.do, recent: recent.Side{Name: r.name, Source: r.recent}}
	return l
}

func (l *Local) scanStore(ctx context.Context, req peer.ScanRequest) (peer.ScanPage, error) {
	return l.r.scan(l.access(ctx), req, nil)
}

// Repairs returns r in the form that [antientropy.NewRepairer] needs. ok is false if the store cannot be
// scanned.
func (r *Replica) Repairs() (local antientropy.Local, ok bool) {
	scanner, ok := r.store.(kv.Scanner)
	return antientropy.Local{Replica: r.Local(false), Trees: r.trees, Store: scanner}, ok
}

// Name implements [antientropy.Replica].
func (l *Local) Name() string { return l.r.name }

// Digests implements [antientropy.Replica]. A damaged partition's digest is unknown.
func (l *Local) Digests(ctx context.Context, partitions []int) ([]antientropy.Digest, error) {
	scanner, ok := l.r.store.(kv.Scanner)
	if !ok {
		return nil, kv.ErrNoScan
	}
	ctx = l.access(ctx)
	source := digester{store: scanner, summaries: derived.SummariesOf(l.r.store), trees: l.r.trees, now: l.r.clock.Now}
	out, err := source.digests(ctx, partitions)
	if err != nil {
		return nil, err
	}
	for i, p := range partitions {
		if l.r.gate.Check(ctx, p) != nil {
			out[i] = antientropy.Unknown()
		}
	}
	return out, nil
}

func (l *Local) do(ctx context.Context, lane peer.Lane, ops []kv.Op) []kv.Result {
	if l.prepare != nil && len(ops) > 0 && ops[0].Verb == kv.Apply {
		l.prepare(ctx, ops)
	}
	ctx = l.access(ctx)
	results := make([]kv.Result, len(ops))
	if lane == peer.ReplicaReads {
		l.r.Read(ctx, ops, results, pageBytes)
		return results
	}
	if len(ops) > 0 && ops[0].Verb == kv.Purge {
		l.r.drop(ctx, l.r.keeper.State().Version(), ops, results)
		return results
	}
	held := l.r.latch.shared(ops)
	defer l.r.latch.release(held)
	l.r.applyLatched(ctx, ops, results, l.purpose)
	return results
}

// Versions returns the replica's entries for the keys of refs, without values. Each result also carries its
// partition's mark; see [AnswerOf].
func (l *Local) Versions(ctx context.Context, refs []kv.Ref) []kv.Result {
	results := make([]kv.Result, len(refs))
	l.r.readMarked(l.access(ctx), opsFor(refs, readVersion), results, 0)
	return results
}

// Threshold returns the GC threshold of a partition.
func (l *Local) Threshold(partition int) uint64 {
	if l.r.thresholds == nil {
		return 0
	}
	return l.r.thresholds.of(partition)
}

// ActiveMark returns the mark that is in effect for a partition; see [Replica.Mark].
func (l *Local) ActiveMark(partition int) uint64 { return l.r.marks.of[partition].active.Load() }

// Mark saves the HLC timestamp time as the mark of partitions or, if activate is set, puts that saved mark into
// effect; see [Replica.Mark].
func (l *Local) Mark(ctx context.Context, ring, time uint64, partitions []int, activate bool) error {
	return l.r.mark(ctx, markRequest{ring, time, partitions, activate})
}

// opsFor returns one operation for each ref.
func opsFor(refs []kv.Ref, op func(kv.Ref) kv.Op) []kv.Op {
	ops := make([]kv.Op, len(refs))
	for i, ref := range refs {
		ops[i] = op(ref)
	}
	return ops
}

func readVersion(ref kv.Ref) kv.Op { return opkind.NewRead(ref.Key, false) }

// side is the shared part of Local and Remote. It implements the anti-entropy methods on top of scans and
// replica operations.
type side struct {
	scan   func(context.Context, peer.ScanRequest) (peer.ScanPage, error)
	do     func(context.Context, peer.Lane, []kv.Op) []kv.Result
	recent recent.Side
}

// List implements [antientropy.Replica].
func (s *side) List(ctx context.Context, partition int, from []byte, values bool) (entries []kv.Entry, next []byte, err error) {
	page, err := s.scan(ctx, peer.ScanRequest{
		Partition: partition, From: from, Until: partition + 1,
		Values: values, Limit: pageEntries, Bytes: pageBytes,
	})
	for i := range page.Entries {
		if page.Entries[i].Partition == partition {
			entries = append(entries, page.Entries[i].Entry)
		}
	}
	if page.NextPartition == partition {
		next = page.NextFrom
	}
	return entries, next, err
}

// Get implements [antientropy.Replica].
func (s *side) Get(ctx context.Context, keys [][]byte) ([]kv.Entry, []error) {
	ops := make([]kv.Op, len(keys))
	for i, key := range keys {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}
	}
	found := make([]kv.Entry, 0, len(keys))
	errs := make([]error, 0, len(keys))
	for i, r := range s.do(ctx, peer.ReplicaReads, ops) {
		if i > 0 && errors.Is(r.Err, peer.ErrLater) {
			break
		}
		found = append(found, r.Entry)
		errs = append(errs, r.Err)
	}
	return found, errs
}

// Offer applies entries as repairs, and returns the replica's result for each.
func (s *side) Offer(ctx context.Context, entries []kv.Entry) []kv.Result {
	ops := make([]kv.Op, len(entries))
	for i := range entries {
		ops[i] = opkind.NewRepair(entries[i])
	}
	return s.do(ctx, peer.ReplicaWrites, ops)
}

// Apply implements [antientropy.Replica].
func (s *side) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	held := make([]kv.Version, len(entries))
	var promised error
	for i, r := range s.Offer(ctx, entries) {
		switch {
		case errors.Is(r.Err, kv.ErrConflict):
			promised = r.Err
		case r.Err != nil:
			return held, r.Err
		default:
			held[i] = r.Entry.Version
		}
	}
	return held, promised
}

// Discard removes exactly the versions in refs, which another replica has shown to be obsolete; see [Obsolete].
func (s *side) Discard(ctx context.Context, refs []kv.Ref) error {
	for _, r := range s.do(ctx, peer.ReplicaWrites, opsFor(refs, opkind.NewDiscard)) {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

const digestQuestion peer.Question[digestRequest, digestAnswer] = "digests"

type digestRequest struct {
	Ring       uint64 `json:"ring"`
	Read       uint64 `json:"read"`
	Compare    uint64 `json:"compare,omitempty"`
	Partitions []int  `json:"partitions"`
	Thresholds bool   `json:"horizons,omitempty"` // whether to return the GC thresholds too
}

type digestAnswer struct {
	Digests    []antientropy.Digest `json:"digests"`
	Thresholds []uint64             `json:"horizons,omitempty"`
	Flushed    FlushTimes           `json:"flushed,omitzero"`
	// Marks has the active marks from before the digests were taken, if the replica uses marks.
	Marks []uint64 `json:"marks,omitempty"`
	// Recent says that the replica answers recentQuestion.
	Recent bool `json:"recent,omitempty"`
}

// Register makes a server answer the control calls for this replica.
func (r *Replica) Register(answers peer.Answers) {
	floorsQuestion.Register(answers, r.answerFloors)
	markQuestion.Register(answers, r.answerMark)
	digestQuestion.Register(answers, r.answerDigests)
	thresholdQuestion.Register(answers, r.answerThreshold)
	recentQuestion.Register(answers, r.answerRecent)
	SlotQuestion.Register(answers, r.CountSlots)
	AttemptsQuestion.Register(answers, func(_ context.Context, q attempt.Query) (attempt.Report, error) { return r.SearchLog(q), nil })
	FloorQuestion.Register(answers, func(context.Context, peer.Null) (uint64, error) { return r.PromiseFloor(), nil })
}

func (r *Replica) answerDigests(ctx context.Context, in digestRequest) (digestAnswer, error) {
	if err := r.checkPartitions(in.Partitions); err != nil {
		return digestAnswer{}, err
	}
	s, err := r.beginScan(ctx, in.Ring, in.Read, in.Compare, bystander)
	if err != nil {
		return digestAnswer{}, err
	}
	defer s.Release()
	out := digestAnswer{Flushed: r.FlushTimes(), Recent: r.recent != nil}
	if r.UsesMarks() {
		for _, p := range in.Partitions {
			out.Marks = append(out.Marks, r.marks.of[p].active.Load())
		}
	}
	out.Digests, err = r.Local(false).Digests(ctx, in.Partitions)
	if in.Thresholds && r.thresholds != nil {
		for _, p := range in.Partitions {
			out.Thresholds = append(out.Thresholds, r.thresholds.of(p))
		}
	}
	return out, err
}

var errNoPartition = errors.New("no such partition")

// checkPartitions validates the partition numbers in another node's request.
func (r *Replica) checkPartitions(partitions []int) error {
	if slices.ContainsFunc(partitions, func(p int) bool { return p < 0 || p >= r.partitions }) {
		return errNoPartition
	}
	return nil
}
