package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
)

// Pool is this node's place in the gossip pool, and its view of it. Its
// methods may be called at any time and from any goroutine, also in answer to
// a change of the view: none waits for memberlist.
type Pool struct {
	cfg     Config
	log     hclog.Logger
	net     *transport
	table   *table
	claims  claims
	answers answers
	logged  logthrottle.Throttle
	met     logthrottle.Throttle // what was said of strangers

	sightings sightings
	awaited   *awaitedNodes
	move      atomic.Pointer[recordedMove] // is nil unless the store has moved
	began     atomic.Pointer[time.Time]    // is nil until Run

	// These are the state of calls; see call.go.
	first        firstNodes
	splits       splits
	unnamed      unnamedCaller
	lastCall     atomic.Pointer[receivedCall]
	followedCall atomic.Pointer[bootstrap.Call]

	self     atomic.Pointer[words]  // replaced whole, by Update alone
	gossiped atomic.Pointer[[]byte] // the metadata that memberlist has for this node
	view     atomic.Pointer[View]
	joined   atomic.Bool
	writing  sync.Mutex // serializes Update and publish
	watchers watchers

	changed   chan struct{} // the table changed
	announced chan struct{} // self changed
}

// words are what this node says of itself.
type words struct {
	facts   NodeMeta
	encoded []byte
}

// New returns the pool of one node, with its listener open but nothing read
// from it before Run. Run releases it when it returns; where Run is never
// called, Close does.
func New(cfg Config) (*Pool, error) {
	cfg.Timing = cfg.Timing.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.lookup == nil {
		cfg.lookup = socket.NetworkOf(&cfg).Lookup
	}
	if cfg.Keys == nil {
		cfg.Keys = new(Keyring)
		if err := cfg.Keys.Set(cfg.Key); err != nil {
			return nil, err
		}
	}
	log := cfg.Logger
	if log == nil {
		log = hclog.NewNullLogger()
	}
	if cfg.Facts.Boot == 0 {
		cfg.Facts.Boot = NewBoot()
	}
	encoded, err := cfg.Facts.encode()
	if err != nil {
		return nil, err
	}
	p := &Pool{
		cfg:       cfg,
		log:       log,
		table:     newTable(),
		awaited:   newAwaitedNodes(),
		changed:   make(chan struct{}, 1),
		announced: make(chan struct{}, 1),
	}
	p.claims.changed = make(chan struct{}, 1)
	p.self.Store(&words{facts: cfg.Facts, encoded: encoded})
	p.net, err = listen(&cfg, log, gate{
		own: func() stamp {
			facts := &p.self.Load().facts
			return stamp{boot: facts.Boot, cluster: facts.Cluster, member: facts.Member || p.vouchesForCluster()}
		},
		offersItself: p.offersItself,

		answered: p.answers.note,
		asked:    p.answers.noteOffer,
		barred:   p.bar,
		refused:  p.refuse,
		drop:     p.drop,
		heard:    p.table.hear,
		received: p.table.receive,
		goodbye:  p.table.noteGoodbye,

		incompatible: p.sight,
		called:       p.called,
		overheard:    p.overhear,
	})
	if err != nil {
		return nil, fmt.Errorf("gossip on %s: %w", cfg.Listen, err)
	}
	p.table.tried(p.counted(make([][]string, len(cfg.Seeds)))) // nobody was found yet
	p.publish()
	return p, nil
}

// Close releases a pool that was not run, and is not to be. After Run has
// returned it does nothing; while Run runs it must not be called.
func (p *Pool) Close() { _ = p.net.Shutdown() } // nil always

// View returns the pool as it is known now; never nil. What Update changed is
// in it already.
func (p *Pool) View() *View { return p.view.Load() }

// Watch returns a channel that is signalled after each new view, and what ends
// that. Signals do not pile up: after one, look at the newest view.
func (p *Pool) Watch() (changed <-chan struct{}, stop func()) { return p.watchers.add() }

// Addr returns the gossip ip:port that this node announces.
func (p *Pool) Addr() string { return p.net.advertise.String() }

// ListenAddr returns the ip:port that is bound.
func (p *Pool) ListenAddr() string { return p.net.tcp.Addr().String() }

// Keep names the members of the cluster, as far as this node's caller is sure of
// them: of other nodes that are down the pool remembers nothing after a while, and
// does not look for them any more.
func (p *Pool) Keep(members []string) {
	set := make(map[string]bool, len(members))
	for _, name := range members {
		set[name] = true
	}
	p.table.keep(set)
}

// Joined reports whether this node's name was found free, so that it may
// serve: another node has let it in; or it knows of none to ask; or it may
// found a cluster or is in the ring, and all that it knows of are silent.
func (p *Pool) Joined() bool { return p.joined.Load() }

// Update changes what this node says of itself, and has it gossiped. The error
// is ErrTooLong, and then nothing has changed. change must not call the pool.
func (p *Pool) Update(change func(*NodeMeta)) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	facts := p.self.Load().facts
	change(&facts)
	if facts == p.self.Load().facts {
		return nil
	}
	encoded, err := facts.encode()
	if err != nil {
		return fmt.Errorf("update node metadata: %w", err)
	}
	p.self.Store(&words{facts: facts, encoded: encoded})
	p.publishLocked()
	sleep.Wake(p.announced)
	return nil
}

// publish makes a view of what is known, and tells the watchers if it differs
// from the last.
func (p *Pool) publish() {
	p.writing.Lock()
	defer p.writing.Unlock()
	p.publishLocked()
}

func (p *Pool) publishLocked() {
	facts := p.self.Load().facts
	nodes, stopped := p.table.snapshot(time.Now(), rules{
		cluster: facts.Cluster,
		grace:   p.cfg.Timing.Probe - p.cfg.Timing.ProbeTimeout,
		keep:    p.cfg.Timing.Dead,
		probe:   p.cfg.Timing.Probe,
	})
	p.first.update(nodes, p.table.resolvedSeeds())
	p.awaited.update(facts.Member, nodes, time.Now())
	p.answers.setCandidate(facts.Founding)
	self := Node{Name: p.cfg.Name, Gossip: p.Addr(), NodeMeta: facts, Status: Joining}
	if p.joined.Load() {
		self.Status = facts.status()
	}
	nodes = append(nodes, self)
	others := slices.DeleteFunc(p.table.foreigners(), func(other string) bool { return SameCluster(other, facts.Cluster) })
	next := NewView(nodes, others...).WithSeeds(p.table.found())
	next.incompatible = p.sightings.current(time.Now(), nodes)
	next.network = p.observe(nodes, facts.Cluster)
	next.network.Stopped = stopped
	next.network.Mismatches = p.mismatches(next.incompatible)
	next.findings = p.collectFindings(time.Now())
	p.mirrorEvidence(next)
	old := p.view.Load()
	if old != nil && old.Equal(next) {
		return
	}
	p.view.Store(next)
	p.watchers.signal()
	if old != nil {
		p.logChanges(old, next)
		p.logWrongSeeds(old, next)
	}
}

// logChanges says which nodes came and went. Only the failure of a member is a warning.
func (p *Pool) logChanges(old, next *View) {
	for _, n := range next.nodes {
		switch was, known := old.Find(n.Name); {
		case n.Name == p.cfg.Name:
		case next.hasFailed(&n) && !old.hasFailed(&was):
			p.log.Warn("node down: its replicas are unavailable; restart it, or follow the advice of thunderdb status if it is permanently lost",
				"node", n.Name, "addr", n.Gossip)
		case n.Status == Down && was.Status == Down:
		case slices.Contains(next.network.Stopped, n.Name):
			p.log.Info("node stopped", "node", n.Name, "addr", n.Gossip)
		case n.Status == Down:
			p.log.Info("node down", "node", n.Name, "addr", n.Gossip)
		case known && hasMoved(&was, &n):
			p.log.Info("node up at a new address, with the same store", "node", n.Name, "addr", n.Gossip, "old_addr", was.Gossip)
		case !known || was.Status == Down:
			p.log.Info("node up", "node", n.Name, "addr", n.Gossip, "status", n.Status)
		case was.Boot != n.Boot:
			p.log.Info("node restarted", "node", n.Name, "addr", n.Gossip)
		}
	}
	for _, n := range old.nodes {
		// A node without a cluster drops out of the view when this one finds its cluster, and usually follows it.
		if _, known := next.Find(n.Name); !known && n.Cluster != "" {
			p.log.Info("node gone", "node", n.Name, "addr", n.Gossip)
		}
	}
}

// refuse takes in that a node of another cluster was met, and says so now and
// then.
func (p *Pool) refuse(cluster, addr string, dialed bool) {
	if p.table.meet(cluster) {
		sleep.Wake(p.changed)
	}
	at := caller(addr, dialed)
	switch {
	case p.seeks() && p.isStarting(), p.unnamed.pending():
		// The cluster may turn out to be this node's own.
	case SameCluster(cluster, p.self.Load().facts.Cluster):
		// The node has joined it since the message arrived.
	case !p.met.Allow("foreign " + cluster + at):
	case p.seeks():
		p.log.Info("ignoring another cluster that expects one of its members at this address",
			"addr", p.Addr(), "other_cluster", cluster, "other_addr", at)
	default:
		p.log.Warn("refused a node of another cluster: check the seeds of both",
			"cluster", p.self.Load().facts.Cluster, "addr", p.Addr(),
			"other_cluster", cluster, "other_addr", at)
	}
}

// bar takes in that a node of another key was met, and says so now and then.
func (p *Pool) bar(addr string, dialed bool) {
	if dialed {
		p.claims.bar(addr)
	}
	if at := caller(addr, dialed); p.met.Allow("barred " + at) {
		p.log.Warn("refused a node with a different gossip key: all nodes of a cluster need the same token", "addr", p.Addr(), "other_addr", at)
	}
}

// drop takes in that something was not given to memberlist, and says so now and then
// where that may be an attack.
func (p *Pool) drop(addr string, dialed bool, why error) {
	at := caller(addr, dialed)
	if !errors.Is(why, errOdd) && !errors.Is(why, errBusy) {
		p.log.Debug("gossip stream interrupted", "other_addr", at, "error", why)
	} else if p.met.Allow("dropped " + at) {
		p.log.Warn("dropped gossip", "addr", p.Addr(), "other_addr", at, "error", why)
	}
}

// caller returns what is worth telling of an address: who calls does it from a port
// that is another each time.
func caller(addr string, dialed bool) string {
	if host, _, err := net.SplitHostPort(addr); err == nil && !dialed {
		return host
	}
	return addr
}

// Run takes part in the pool until ctx ends, and then says goodbye, so that
// others need not find out: this node is down in their views, and keeps
// whatever place it has in the ring. The error is nil then, ErrDuplicateName
// where another node has this one's name, ErrTwoClusters where a newcomer's seeds do
// not belong together, ErrKey where it finds only nodes of another key, or that of
// memberlist's start.
func (p *Pool) Run(ctx context.Context) error {
	defer func() { _ = p.net.Shutdown() }() // nil always
	if ctx.Err() != nil {
		return nil
	}
	p.began.Store(new(time.Now()))
	stored := p.recall()
	p.net.start()
	ml, err := memberlist.Create(p.memberlistConfig())
	if err != nil {
		return fmt.Errorf("start gossip: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var working sync.WaitGroup
	working.Go(func() { p.follow(ctx, ml) })
	working.Go(func() { p.remember(ctx, stored) })
	working.Go(func() { p.keepCalling(ctx) })
	working.Go(func() {
		<-ctx.Done()
		p.net.hangUp() // so that nobody need wait for a dial
	})
	dialer := newDialer(ml, p.net, &working)
	working.Go(func() { p.keepRefuting(ctx, dialer) })
	err = p.keepJoining(ctx, dialer)
	cancel()
	working.Wait()
	if err == nil && p.joined.Load() {
		// A node whose name is another's must not: its goodbye would be taken
		// for that one's.
		if lerr := ml.Leave(10 * p.cfg.Timing.Gossip); lerr != nil {
			p.log.Debug("goodbye", "error", lerr)
		}
	}
	return errors.Join(err, ml.Shutdown())
}

// follow publishes views and announces this node's words, until ctx ends.
func (p *Pool) follow(ctx context.Context, ml *memberlist.Memberlist) {
	// Suspicion and forgetting come with time alone.
	tick := time.NewTimer(sleep.Aligned(p.cfg.Timing.Probe))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.announced:
		case <-p.changed:
		case <-tick.C:
			tick.Reset(sleep.Aligned(p.cfg.Timing.Probe))
		}
		// Compared on every pass: memberlist silently drops an update that races with its
		// refutation of a rumor, which is common just after a restart.
		if sent := p.gossiped.Load(); sent == nil || !bytes.Equal(*sent, p.self.Load().encoded) {
			_ = ml.UpdateNode(time.Millisecond) // the update stays queued after this timeout
		}
		p.publish()
	}
}
