package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// resolveTimeout limits the time spent on determining a write's outcome, which delays the client's error if
	// no majority answers.
	resolveTimeout  = 3 * time.Second
	maxInquiryPause = time.Second
	// firstQueryTimeout limits the first queries, which must not wait for a replica that is paused.
	firstQueryTimeout = 100 * time.Millisecond
)

// resolution determines the outcomes of a dispatch's failed writes, as package attempt describes.
type resolution struct {
	*dispatch
	open     []int                 // the indexes of the operations whose outcome is still unknown
	barriers map[string]kv.Version // the version of each stored barrier, by key; see storeBarriers
}

// resolve determines the outcome of each sent operation for which it is unknown. It sets the real result if the
// write was applied, and peer.ErrNotSent if not. An operation that cannot be resolved keeps its error.
func (d *dispatch) resolve(ctx context.Context, sent []int) {
	r := resolution{dispatch: d, barriers: map[string]kv.Version{}}
	above := map[int]kv.Version{} // the minimum barrier version for each operation
	unanswered := false
	for _, i := range sent {
		result := &d.results[i]
		ticket, ok := attempt.TicketOf(&d.ops[i])
		if !ok || !coordinator.UnknownOutcome(result.Err) {
			continue
		}
		if !errors.Is(result.Err, peer.ErrUnavailable) { // A remote coordinator's error arrives as only attempt.ErrContended.
			result.Err = fmt.Errorf("%w: %w", peer.ErrUnavailable, result.Err)
		}
		// A coordinator that has answered will use no other version than the one it names.
		above[i] = result.Entry.Version
		if above[i].IsZero() {
			above[i] = kv.Version{Time: ticket.Limit}
			unanswered = true
		}
		result.Entry = kv.Entry{}
		if d.n.router.majorityUp(d.ops[i].Key) {
			r.open = append(r.open, i)
		}
	}
	if len(r.open) == 0 {
		return
	}
	ctx, cancel := timelimit.WithProgress(ctx, resolveTimeout, d.n.transport.LastTransferOfAny) // a barrier rewrites the value
	defer cancel()
	if unanswered { // Query the logs first, because no barrier is needed if a majority has the write.
		r.inquire(ctx, firstQueryTimeout)
	}
	r.storeBarriers(ctx, above)
	// The barrier may still be on its way to a replica whose log is needed.
	for pause := time.Duration(0); len(r.open) > 0 && pause < maxInquiryPause && ctx.Err() == nil; pause = 2*pause + 5*time.Millisecond {
		time.Sleep(pause)
		r.inquire(ctx, firstQueryTimeout+2*pause)
	}
}

// storeBarriers rewrites each unresolved key with a version that supersedes the failed attempt, so that a
// delayed write can no longer take effect. If this barrier fails, the operations on its key keep their unknown
// outcome.
func (r *resolution) storeBarriers(ctx context.Context, above map[int]kv.Version) {
	d := dispatch{n: r.n}
	index := map[string]int{}
	for _, i := range r.open {
		key := r.ops[i].Key
		if at, seen := index[string(key)]; !seen {
			index[string(key)] = len(d.ops)
			d.ops = append(d.ops, kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: key, Version: above[i]}})
		} else if above[i].Compare(d.ops[at].Version) > 0 {
			d.ops[at].Version = above[i]
		}
	}
	d.results = make([]kv.Result, len(d.ops))
	d.run(ctx, slices.Sorted(maps.Values(index)))
	for key, at := range index {
		if d.results[at].Err == nil {
			r.barriers[key] = d.results[at].Entry.Version
		}
	}
	r.open = slices.DeleteFunc(r.open, func(i int) bool { return r.barriers[string(r.ops[i].Key)].IsZero() })
}

// replicaLog is one replica's answer to a query of its write log.
type replicaLog struct {
	attempt.Report
	storage uint64
	elapsed time.Duration // see attempt.Witness
}

func (t replicaLog) witness(m *ring.Member, key []byte, barrier kv.Version) attempt.Witness {
	var flushes replica.FlushTimes
	flushes.Merge(t.Flushes)
	return attempt.Witness{
		Storage: m.Storage, Records: t.Records[attempt.KeyHash(key)], Span: t.Span, Elapsed: t.elapsed, Flushed: flushes.Covers(key, barrier),
	}
}

// inquire reads the replicas' logs until all open operations are decided, or all have answered.
func (r *resolution) inquire(ctx context.Context, timeout time.Duration) {
	now := r.n.keeper.State()
	if len(r.open) == 0 || !knowsRingsAfter(now, r.s.Version()) || now.Cluster() != r.s.Cluster() {
		return // the write may have gone to the replicas of a ring that is not known any more
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	rings := slices.Concat(r.s.Live, now.Live)
	query := attempt.Query{Floor: math.MaxUint64}
	asked := map[uint64]*ring.Member{}
	for _, i := range r.open {
		ticket, _ := attempt.TicketOf(&r.ops[i])
		query.Keys = append(query.Keys, attempt.KeyHash(r.ops[i].Key))
		query.IDs = append(query.IDs, ticket.ID)
		query.Floor = min(query.Floor, ticket.Floor)
		members, _ := replicasUnder(rings, r.ops[i].Key)
		for _, m := range members {
			asked[m.Storage] = m
		}
	}
	answers := make(chan replicaLog, len(asked))
	heard := map[uint64]replicaLog{}
	n := r.n
	issued := r.tickets.issued
	for _, m := range asked {
		n.background.Go(func() {
			report := readLog(ctx, n, m, query)
			answers <- replicaLog{report, m.Storage, time.Since(issued)}
		})
	}
	for len(r.open) > 0 && len(heard) < len(asked) {
		select {
		case answer := <-answers:
			heard[answer.storage] = answer
			r.decide(rings, heard)
		case <-ctx.Done():
			return
		}
	}
}

// knowsRingsAfter reports whether all ring versions after the given one are live: none was dropped or canceled.
func knowsRingsAfter(s *topology.State, version uint64) bool {
	for _, live := range s.Live {
		if live.Version() == version+1 {
			version++
		}
	}
	return version >= s.Version()
}

// readLog returns a replica's answer to a query, or an empty report.
func readLog(ctx context.Context, n *Node, m *ring.Member, query attempt.Query) attempt.Report {
	if m.Storage == n.id {
		return n.replica.SearchLog(query)
	}
	client, err := n.peers.To(m)
	if err != nil || client.Suspect(time.Now()) {
		return attempt.Report{}
	}
	report, err := replica.AttemptsQuestion.Ask(ctx, client, query)
	if err != nil {
		return attempt.Report{}
	}
	return report
}

// replicasUnder returns a key's replicas under any of the rings, and each ring's majority.
func replicasUnder(rings []*ring.Ring, key []byte) (members []*ring.Member, quorums quorum.Joint) {
	for _, r := range rings {
		group := quorum.Group{Need: quorum.Majority(r.Copies())}
		for _, at := range r.Replicas(r.Partition(key)) {
			m := &r.Members()[at]
			place := slices.IndexFunc(members, func(known *ring.Member) bool { return known.Storage == m.Storage })
			if place < 0 {
				place = len(members)
				members = append(members, m)
			}
			group.Of = group.Of.With(place)
		}
		quorums = append(quorums, group)
	}
	return members, quorums
}

// decide sets the result of each unresolved operation whose outcome follows from the logs received so far, and
// removes it from r.open.
func (r *resolution) decide(rings []*ring.Ring, heard map[uint64]replicaLog) {
	byKey := map[string]*attempt.Evidence{}
	r.open = slices.DeleteFunc(r.open, func(i int) bool {
		op := &r.ops[i]
		key := string(r.ops[i].Key)
		if byKey[key] == nil {
			members, quorums := replicasUnder(rings, op.Key)
			witnesses := make([]attempt.Witness, len(members))
			for at, m := range members {
				witnesses[at] = heard[m.Storage].witness(m, op.Key, r.barriers[key])
			}
			byKey[key] = attempt.NewEvidence(witnesses, quorums, r.barriers[key])
		}
		verdict, result := byKey[key].Decide(op)
		switch verdict {
		case attempt.Applied:
			copies := r.s.Ring.Copies()
			versions := byKey[key].Aliases(result.Entry.Version)
			result.Receipt = kv.Receipt{N: copies, Need: quorum.Majority(copies), Answered: quorum.Majority(copies), Ring: r.s.Version()}
			result.Entry.Version = versions[len(versions)-1]
			r.results[i] = result
		case attempt.NotApplied:
			r.results[i] = kv.Result{Err: peer.NotSent(r.results[i].Err)}
			// A barrier gives an unchanged value a new version, an alias, which the retried condition must also
			// recognize. Transaction claims are excluded: a claim contains the version that it replaces, so
			// writing it over an alias would move the key's version backward.
			if op.If != nil && !claim.Is(&op.Entry) {
				condition := *op.If
				condition.Match = byKey[key].Aliases(condition.Match...)
				condition.NoneMatch = byKey[key].Aliases(condition.NoneMatch...)
				op.If = &condition
			}
		case attempt.Unknown:
		}
		return verdict != attempt.Unknown
	})
}
