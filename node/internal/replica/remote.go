package replica

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/recent"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

var _ antientropy.Replica = (*Remote)(nil)

// Remote adapts another node's replica for anti-entropy exchanges. It is tied to one ring state, so use it for
// only one exchange or one round of exchanges.
type Remote struct {
	side
	member  *ring.Member
	state   *topology.State
	peers   *peer.Directory
	compare uint64         // the new ring version that a transfer is for, or 0
	tag     []byte         // It is sent with every write. A recovery also sends it with reads.
	marks   map[int]uint64 // the active marks that Digests has fetched, by partition
	// Thresholds, if not nil, is filled by Digests with the replica's GC threshold for each requested
	// partition.
	Thresholds map[int]uint64
	// Flushed is the replica's flush times as of the last call of Digests, if Thresholds is not nil.
	Flushed FlushTimes
}

// NewRemote returns the replica of member m. Requests to it carry the ring versions of s.
func NewRemote(peers *peer.Directory, s *topology.State, m *ring.Member) *Remote {
	r := &Remote{member: m, state: s, peers: peers, marks: map[int]uint64{}}
	r.side = side{scan: r.scan, do: r.do}
	return r
}

// NewSource returns the replica of member m as the source of a transfer. version is the new ring version, which
// is not yet in effect. The member fences itself for that version before it answers; see [Replica.Fence].
func NewSource(peers *peer.Directory, s *topology.State, m *ring.Member, version uint64) *Remote {
	r := NewRemote(peers, s, m)
	r.compare = version
	r.Thresholds = map[int]uint64{}
	return r
}

// Name implements [antientropy.Replica].
func (r *Remote) Name() string { return r.member.Name }

// Storage returns the replica's storage ID.
func (r *Remote) Storage() uint64 { return r.member.Storage }

// Digests implements [antientropy.Replica].
func (r *Remote) Digests(ctx context.Context, partitions []int) ([]antientropy.Digest, error) {
	client, err := r.peers.To(r.member)
	if err != nil {
		return nil, err
	}
	out, err := digestQuestion.Ask(ctx, client, digestRequest{
		Ring: r.state.Version(), Read: r.state.Read.Version(), Compare: r.compare, Partitions: partitions,
		Thresholds: r.Thresholds != nil,
	})
	r.recent = recent.Side{Name: r.member.Name}
	if out.Recent {
		r.recent.Ask = r.askRecent
	}
	for i := range min(len(out.Marks), len(partitions)) {
		r.marks[partitions[i]] = out.Marks[i]
	}
	if r.Thresholds != nil {
		r.Flushed.Merge(out.Flushed[:])
		for i := range min(len(out.Thresholds), len(partitions)) {
			r.Thresholds[partitions[i]] = out.Thresholds[i]
		}
	}
	return out.Digests, err
}

// Threshold returns the GC threshold that Digests has fetched for a partition, or 0.
func (r *Remote) Threshold(partition int) uint64 { return r.Thresholds[partition] }

// ActiveMark returns the active mark of a partition as of the last call of Digests.
func (r *Remote) ActiveMark(partition int) uint64 { return r.marks[partition] }

// UsesMarks reports whether the replica has returned marks to Digests; see [Replica.UsesMarks].
func (r *Remote) UsesMarks() bool { return len(r.marks) > 0 }

// UseHeadroom lets the replica store further entries in the reserved space of a full store. It requires that
// [Remote.UsesMarks] is true.
func (r *Remote) UseHeadroom() { r.tag = []byte(attempt.Headroom) }

// Mark asks the replica to save a mark for partitions, or to activate it.
func (r *Remote) Mark(ctx context.Context, time uint64, partitions []int, activate bool) error {
	_, err := markQuestion.AskMember(ctx, r.peers, r.member, markRequest{r.state.Version(), time, partitions, activate})
	return err
}

// RaiseThresholds asks the replica to raise its GC thresholds; see [Replica.RaiseThresholds].
func (r *Remote) RaiseThresholds(ctx context.Context, time uint64, partitions []int) error {
	_, err := thresholdQuestion.AskMember(ctx, r.peers, r.member, thresholdRequest{Ring: r.state.Version(), Time: time, Partitions: partitions})
	return err
}

// Versions returns the replica's entries for the keys of refs, without values. Each result also carries its
// partition's mark; see [AnswerOf].
func (r *Remote) Versions(ctx context.Context, refs []kv.Ref) []kv.Result {
	return r.do(ctx, peer.ReplicaReads, opsFor(refs, readVersion))
}

func (r *Remote) scan(ctx context.Context, req peer.ScanRequest) (peer.ScanPage, error) {
	client, err := r.peers.To(r.member)
	if err != nil {
		return peer.ScanPage{}, err
	}
	req.Ring = r.state.Version()
	req.Read = r.state.Read.Version()
	req.Compare = r.compare
	return client.Scan(ctx, req)
}

// do sends operations to the replica, and returns their results. Reads are limited to about pageBytes of
// values.
func (r *Remote) do(ctx context.Context, lane peer.Lane, ops []kv.Op) []kv.Result {
	call := peer.Call{
		Lane: lane, Ring: r.state.Version(), Read: r.state.Read.Version(), Ops: ops, Results: make([]kv.Result, len(ops)),
	}
	if lane == peer.ReplicaReads {
		call.Room = pageBytes
		call.Bulk = len(ops) > 0 && opkind.WantsValue(&ops[0])
	}
	if r.tag != nil && (lane == peer.ReplicaWrites || string(r.tag) == attempt.Recovered) {
		for i := range ops {
			ops[i].Tag = r.tag
		}
	}
	client, err := r.peers.To(r.member)
	if err == nil {
		err = client.Do(ctx, &call)
	}
	if err != nil {
		kv.FailAll(call.Results, err)
	}
	return call.Results
}
