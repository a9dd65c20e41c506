package listing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/stack"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// scansAtOnce limits concurrent scans. Each returns at least one entry, which can have a megabyte.
	scansAtOnce = 8
	// slotPatience is how long a scan waits for a slot, whose holder may be stalled.
	slotPatience = 100 * time.Millisecond
	// listPatience is how long a listing waits for the first members before it asks the others too.
	listPatience = time.Second
	// valuesPatience is how long it waits for a member that is needed only for its values. Others can supply those.
	valuesPatience = 50 * time.Millisecond
)

// roundState says what a round is waiting for.
type roundState uint8

const (
	awaitingAsked   roundState = iota // the members that the plan asks
	awaitingValues                    // a member that sends values, although the majorities have answered
	awaitingReserve                   // any majorities, because one of the asked members has failed or is slow
)

// memberAnswer is the result of one member's scan.
type memberAnswer struct {
	member int
	page   peer.ScanPage
	err    error
}

// quorumScan runs the scans of one round.
type quorumScan struct {
	ls      *Lister
	plan    *scanPlan
	members []ring.Member
	slots   chan struct{}
	arrived chan memberAnswer
	running int
}

// scanQuorum scans the members that a plan asks, and those in reserve too if one of them fails or is slow.
func (ls *Lister) scanQuorum(ctx context.Context, s *topology.State, plan *scanPlan) (*scanAnswers, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	members := s.Read.Members()
	scan := quorumScan{
		ls:      ls,
		plan:    plan,
		members: members,
		slots:   make(chan struct{}, scansAtOnce),
		arrived: make(chan memberAnswer, len(members)),
	}
	scan.start(ctx, asked)
	state := awaitingAsked
	patience := time.NewTimer(listPatience)
	defer patience.Stop()

	answers := newScanAnswers(s, plan)
	hasWaitedLong := false
	for scan.running > 0 {
		var hasFailed, isLate bool
		select {
		case answer := <-scan.arrived:
			scan.running--
			if errors.Is(answer.err, peer.ErrStale) || errors.Is(answer.err, kv.ErrNoScan) {
				return nil, answer.err
			}
			answers.take(answer.member, answer.page, answer.err)
			hasFailed = answer.err != nil
		case <-patience.C:
			isLate = true
			hasWaitedLong = state != awaitingValues
		}

		hasMajorities := answers.enough() == nil
		mayWait := !isLate && state != awaitingReserve
		switch {
		case hasMajorities && mayWait && answers.awaitsValues():
			state = awaitingValues
			patience.Reset(valuesPatience)
		case hasMajorities:
			if hasWaitedLong {
				scan.noteOverdue(answers)
			}
			return answers, nil
		case state != awaitingReserve && (hasFailed || isLate):
			state = awaitingReserve
			scan.start(ctx, inReserve)
		}
	}
	return nil, answers.enough()
}

// noteOverdue marks the asked members that have not answered, although others have stood in for them. Later rounds and
// reads then avoid them.
func (q *quorumScan) noteOverdue(answers *scanAnswers) {
	for at, role := range q.plan.roles {
		if role == asked && !answers.hasEnded[at] {
			q.ls.Self.Ranker.NoteOverdue(&q.members[at])
		}
	}
}

// start begins the scans of the members that have a role. This node's own store may hang too, so no scan runs on the caller's goroutine.
func (q *quorumScan) start(ctx context.Context, wanted role) {
	for at := range q.members {
		if q.plan.roles[at] != wanted {
			continue
		}
		q.running++
		q.ls.Self.Background.Go(func() {
			stack.GrowForStore()
			release := sleep.ForSlot(ctx, q.slots, slotPatience)
			defer release()
			page, err := q.ls.scanMember(ctx, &q.members[at], q.plan.requestFor(at))
			q.arrived <- memberAnswer{member: at, page: page, err: err}
		})
	}
}

func (ls *Lister) scanMember(ctx context.Context, m *ring.Member, req peer.ScanRequest) (peer.ScanPage, error) {
	var page peer.ScanPage
	var err error
	if m.Storage == ls.Self.ID {
		req.Brief = false // It delays no other scan.
		page, err = ls.Replica.Scan(ctx, req)
	} else {
		var client *peer.Client
		if client, err = ls.Self.Peers.To(m); err == nil {
			page, err = client.Scan(ctx, req)
		}
	}
	if errors.Is(err, peer.ErrStale) {
		return page, &member.Refused{By: m.Name, Err: err}
	}
	if err == nil {
		err = within(&page, req)
	}
	if err != nil {
		return peer.ScanPage{}, fmt.Errorf("list the keys of %s: %w", m.Name, err)
	}
	return page, nil
}

// within returns an error if a page names a partition that was not requested.
func within(page *peer.ScanPage, req peer.ScanRequest) error {
	outside := func(partition int) bool { return partition < req.Partition || partition > req.Until }
	for _, e := range page.Entries {
		if outside(e.Partition) || e.Partition == req.Until {
			return fmt.Errorf("an entry of partition %d was not asked for: %w", e.Partition, peer.ErrUnavailable)
		}
	}
	if outside(page.NextPartition) {
		return fmt.Errorf("partition %d as the next was not asked for: %w", page.NextPartition, peer.ErrUnavailable)
	}
	return nil
}
