package node

import (
	"context"
	"fmt"
	"net"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/activity"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Incoming peer connections are limited to connsOfNode per known node, but at least minConns, plus
// distance.ExtraConns. A node opens seven connections for operations, one each for probes and receipts, and more for control calls.
const (
	minConns    = 512
	connsOfNode = 16
)

// Run keeps the node in the ring and serves its peers on l, until ctx is cancelled. Operations still work
// afterwards, until Close. Its errors include ErrRemoved, ErrForsaken, ErrSetBack, ErrLostStore and ErrResume.
func (n *Node) Run(ctx context.Context, l net.Listener) error {
	ctx = n.monitor.CollectTasks(ctx)
	n.registerAnswers(l.Addr())
	server := peer.NewServer(peer.ServerConfig{
		Self: n.identity(), Clock: n.hlc, Logger: n.logger.Named("peer"), Answers: n.answers,
		Memory: n.memory, FrameBytes: n.memory.FrameBytes(), KnownHost: n.cfg.KnownHost,
		Hangs:  func() bool { return n.stall.Stalled() != nil },
		CutOff: n.peers.CutOff, Directory: n.peers, Receiving: n.transport.NoteReceiving,
		Conns: func() int { return max(minConns, connsOfNode*len(n.pool.View().Nodes())) + distance.ExtraConns },
	}, n)
	// The connections outlive ctx, because the last requests need them.
	calling, hangUp := context.WithCancel(context.WithoutCancel(ctx))
	n.hangUp = hangUp
	n.calling.Go(func() { _ = n.peers.Run(calling) }) // it returns only when cancelled
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Serve(ctx, l) })
	for _, run := range []func(context.Context) error{
		n.keeper.Run, n.watchStore, n.watchStalls, n.upkeep.Run, n.admin.Run, n.healer.Run, n.logMixedStores,
		n.recovery.Run, n.seeder.Run, n.levels.Run, n.eviction.Run, n.flusher.Run, n.monitor.Run, n.space.Run, n.links.Run,
		n.recovery.RunWitness, n.recovery.WatchRollback, n.recovery.RunBackfill,
		func(ctx context.Context) error {
			return n.peers.WatchSpeed(ctx, n.stall.TypicalLatency, n.ownCopy.Distrust)
		},
		func(ctx context.Context) error { return n.clock.Run(ctx, n.keeper, n.peers, n.logger) },
		func(ctx context.Context) error { return n.replica.Lacks.Watch(ctx, n.logger, n.monitor.Lacking) },
		func(ctx context.Context) error { return n.replica.PurgeFlushed(ctx, n.logger) },
	} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

// registerAnswers adds the handlers of the node's own control calls. addr is where it listens for peers.
func (n *Node) registerAnswers(addr net.Addr) {
	activity.Question.Register(n.answers, n.answerActivity)
	coordinator.ExtendQuestion.Register(n.answers, n.extendTickets)
	for _, part := range []interface{ Register(peer.Answers) }{
		n.keeper, n.replica, n.clock, n.counter, &n.flusher, &n.recovery, &n.healer, n.retention, &n.seeder, &n.monitor, n.space, n.admin,
	} {
		part.Register(n.answers)
	}
	n.links.Register(n.answers, addr)
}

// Close waits for background work, such as writes to slower replicas, and closes the peer connections
// within a second. Call it after Run and all operations have returned.
func (n *Node) Close() {
	late := time.AfterFunc(time.Second, n.hangUp)
	n.background.Wait()
	late.Stop()
	n.hangUp()
	n.calling.Wait()
	n.upkeep.Close()
	if invariant.Enabled {
		n.checkMemoryReturned()
	}
}

// watchStore returns ErrLostStore or ErrSetBack if the store loses data before ctx is cancelled.
func (n *Node) watchStore(ctx context.Context) error {
	var lost, damaged <-chan struct{}
	if notifier, ok := n.store.(kv.LossNotifier); ok {
		lost = notifier.Lost()
	}
	if loss := damage.LossOf(n.store); loss != nil {
		damaged = loss.Lost()
	}
	select {
	case <-ctx.Done():
		return nil
	case <-lost:
		return ErrLostStore
	case <-damaged:
		return fmt.Errorf("%w: its files are damaged", ErrSetBack)
	}
}

// watchStalls logs when the store stops responding, samples its latency and trims the replica's log, until ctx is cancelled.
func (n *Node) watchStalls(ctx context.Context) error {
	spec := task.Spec{
		Name: "probing the store", Impact: task.HasOwnRule,
		Warning: "the store is not responding; other replicas take over until it recovers",
	}
	task.New(ctx, n.logger, spec).Run(task.Schedule{Every: time.Second, NoBackoff: true}, func(context.Context) error {
		n.replica.Log.Trim()
		n.self.Distances.SampleFsync(n.stall.TypicalLatency())
		return n.stall.Stalled()
	})
	return nil
}
