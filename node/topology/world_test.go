package topology

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// worldPartitions is how many partitions clusters of a world have.
const worldPartitions = 16

// world is a gossip pool, a network and stores that tests control. It lives in
// a synctest bubble, so that time passes only when everybody waits.
type world struct {
	t        *testing.T
	trace    *simnet.Trace
	mu       sync.Mutex // guards what follows
	places   map[string]*place
	boots    uint64
	dice     *rand.Rand // decides what gets lost; nil: nothing does
	replicas int        // of a newly bootstrapped cluster
	change   func(*Config)
	logs     io.Writer // of all keepers; nil: nowhere
	// fault, if set, decides whether a request is delayed or lost.
	fault     func(from, to, question string) (late time.Duration, lost bool)
	decided   map[string]ring.Record // by cluster and version
	acked     []int                  // by partition: the last write that was acknowledged
	writes    int
	leftovers Leftovers                       // of the nodes that start next
	transit   time.Duration                   // of a message that dice do not delay
	tap       func(to string, message []byte) // sees each question and answer that arrives, under mu

	gossip  func(*place) *membership.View // replaces the instant view; called under mu
	prepare func(*place)                  // adjusts a node before its keeper loads; may be nil
}

// place is where a node of some name runs, or ran.
type place struct {
	w       *world
	name    string
	storage uint64
	facts   membership.NodeMeta
	up      bool
	keeper  *Keeper
	clock   *kv.Clock
	meta    kv.Metadata // of the store
	data    *shelf
	stop    func()
	kept    []string
	ended   chan struct{} // closed when Run has returned err
	err     error
}

// inWorld runs a test in a bubble, and stops all its nodes after it.
func inWorld(t *testing.T, test func(w *world)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stopAll()
		test(w)
	})
}

func newWorld(t *testing.T) *world {
	trace := simnet.NewTrace()
	t.Cleanup(func() { trace.Report(t, simnet.NextSeed(t)) })
	return &world{
		t: t, trace: trace, places: map[string]*place{}, replicas: 3, decided: map[string]ring.Record{},
		acked: make([]int, worldPartitions),
	}
}

// start starts a node with an empty store: it knows nothing.
func (w *world) start(name string, founder bool) *Keeper {
	w.t.Helper()
	p := &place{name: name, meta: w.newStore(), data: newShelf(w)}
	w.mu.Lock()
	w.boots++
	p.storage = 1000 + w.boots
	w.mu.Unlock()
	return w.run(p, founder)
}

// newStore returns an empty store, for what keepers save.
func (w *world) newStore() *memorykv.Store {
	w.t.Helper()
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		w.t.Fatal(err)
	}
	return store
}

// restart starts a node over the store that its last process left.
func (w *world) restart(name string) *Keeper {
	w.t.Helper()
	return w.startOver(w.places[name].meta, name, false)
}

// startOver restarts a node with the given metadata store.
func (w *world) startOver(meta kv.Metadata, name string, founder bool) *Keeper {
	w.t.Helper()
	was := w.places[name]
	return w.run(&place{name: name, meta: meta, data: was.data, storage: was.storage}, founder)
}

func (w *world) run(p *place, founder bool) *Keeper {
	w.trace.Event("fault: %s starts", p.name)
	w.t.Helper()
	p.w, p.up, p.clock, p.ended = w, true, kv.NewClock(nil), make(chan struct{})
	p.facts = membership.NodeMeta{Peer: p.name, Founding: founder}
	p.facts.Levels = membership.Levels{Supported: feature.Supported, Required: feature.Supported, Enabled: feature.Supported}
	p.data.at = p
	cfg := Config{Name: p.name, Storage: p.storage, Founder: founder, Partitions: len(w.acked), Replicas: w.replicas}
	if w.change != nil {
		w.change(&cfg)
	}
	p.keeper = New(cfg, p.meta, p, asker{w, p.name}, p.clock, hclog.New(&hclog.LoggerOptions{Output: cmp.Or[io.Writer](w.logs, io.Discard)}))
	p.keeper.Manage(p.data)
	p.keeper.SetLeftovers(w.leftovers)
	if w.prepare != nil {
		w.prepare(p)
	}
	if err := p.keeper.Load(w.t.Context()); err != nil {
		w.t.Errorf("Load on %s: %v", p.name, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.boots++
	p.facts.Boot = w.boots
	w.places[p.name] = p
	ctx, cancel := context.WithCancel(w.t.Context())
	go func() {
		defer close(p.ended)
		p.err = p.keeper.Run(ctx)
		expected := []error{nil, ErrRemoved, ErrSetBack, ErrForsaken, errUnfit}
		if !slices.ContainsFunc(expected, func(err error) bool { return errors.Is(p.err, err) }) {
			w.t.Errorf("Run on %s returned an unexpected error: %v", p.name, p.err)
		}
	}()
	p.stop = func() { cancel(); <-p.ended }
	return p.keeper
}

// soon runs a call that should not block, with a timeout of one second.
func (w *world) soon(do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
	defer cancel()
	return do(ctx)
}

// kill ends a node as kill -9 does.
func (w *world) kill(name string) {
	w.trace.Event("fault: %s is killed", name)
	w.mu.Lock()
	p := w.places[name]
	p.up = false
	w.mu.Unlock()
	p.stop()
}

func (w *world) stopAll() {
	for name := range w.places {
		if w.up(name) {
			w.kill(name)
		}
	}
}

// View implements Pool: everybody of one cluster sees everybody at once.
func (p *place) View() *membership.View {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.w.gossip != nil {
		return p.w.gossip(p)
	}
	return p.instantView()
}

// instantView is View for a caller that holds mu.
func (p *place) instantView() *membership.View {
	var nodes []membership.Node
	var foreign []string
	for _, at := range p.w.places {
		if p.facts.Cluster == "" && at.facts.Cluster != "" && at.up { // all are its seeds
			p.facts.Cluster, p.facts.Founding = membership.Newcomer(at.facts.Cluster), false
		}
	}
	for name, at := range p.w.places {
		if !membership.SameCluster(at.facts.Cluster, p.facts.Cluster) {
			if at.up && at.facts.Cluster != "" {
				foreign = append(foreign, at.facts.Cluster)
			}
			continue
		}
		status := membership.Joining
		switch {
		case !at.up:
			status = membership.Down
		case at.facts.Member:
			status = membership.Alive
		}
		nodes = append(nodes, membership.Node{Name: name, NodeMeta: at.facts, Status: status})
	}
	return membership.NewView(nodes, foreign...)
}

// Watch implements Pool. Nothing is ever signalled: keepers look at each tick.
func (p *place) Watch() (<-chan struct{}, func()) { return nil, func() {} }

// Joined implements Pool.
func (p *place) Joined() bool { return true }

// Keep implements Pool.
func (p *place) Keep(members []string) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.kept = slices.Clone(members)
}

// Update implements Pool.
func (p *place) Update(change func(*membership.NodeMeta)) error {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	change(&p.facts)
	return nil
}

// asker sends one node's requests to the others.
type asker struct {
	w    *world
	from string
}

var (
	errLost    = errors.New("lost")
	errForeign = errors.New("of another cluster")
)

// answersOf returns the handlers of a keeper.
func answersOf(k *Keeper) peer.Answers {
	answers := peer.Answers{}
	k.Register(answers)
	return answers
}

// Carry implements peer.Carrier. It encodes messages as JSON, as the real network does.
func (a asker) Carry(ctx context.Context, node, question string, in, out any) error {
	raw, err := json.Marshal(in)
	if err != nil {
		return err
	}
	var reply any
	err = a.w.travel(ctx, a.from, node, question, func(to *place) (err error) {
		a.w.arrives(node, raw)
		reply, err = answersOf(to.keeper)[question](ctx, raw)
		return err
	})
	if err != nil {
		return err
	}
	if raw, err = json.Marshal(reply); err != nil {
		return err
	}
	a.w.arrives(a.from, raw)
	return json.Unmarshal(raw, out)
}

func (w *world) arrives(to string, message []byte) {
	w.trace.Packet(to, message)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tap != nil {
		w.tap(to, message)
	}
}

// travel runs do at another node, subject to the network's faults.
func (w *world) travel(ctx context.Context, from, node, question string, do func(to *place) error) error {
	w.mu.Lock()
	to := w.places[node]
	reachable := to != nil && to.up && w.places[from].up
	foreign := reachable && to.facts.Cluster != "" && w.places[from].facts.Cluster != "" &&
		!membership.SameCluster(to.facts.Cluster, w.places[from].facts.Cluster)
	lost, answerLost := w.loses(), w.loses()
	there, back := w.delays(), w.delays()
	fault := w.fault
	w.mu.Unlock()
	if fault != nil {
		there, lost = fault(from, node, question)
	}
	if err := late(ctx, there); err != nil {
		return err
	}
	switch {
	case !reachable || lost:
		return errLost
	case foreign:
		return errForeign
	}
	if err := do(to); err != nil {
		return err
	}
	if answerLost {
		return errLost
	}
	return late(ctx, back)
}

// lose drops a fifth of all later requests and replies, and delays half of them. A nil dice turns that off.
func (w *world) lose(dice *rand.Rand) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dice = dice
}

// breaks sets the function that delays or drops later requests.
func (w *world) breaks(fault func(from, to, question string) (late time.Duration, lost bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fault = fault
}

// loses decides whether one message is lost. The caller holds mu.
func (w *world) loses() bool { return w.dice != nil && w.dice.Float64() < 0.2 }

func (w *world) up(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.places[name]
	return p != nil && p.up
}

// await waits until all named nodes have settled on one ring with the given number of members.
func (w *world) await(members int, names ...string) {
	w.t.Helper()
	w.awaitThat(fmt.Sprintf("%d members settled", members), func() bool { return w.settled(members, names) })
}

// awaitThat waits until something holds.
func (w *world) awaitThat(what string, holds func() bool) {
	w.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for !holds() {
		if time.Now().After(deadline) {
			w.t.Fatalf("timed out after two minutes waiting for: %s\n%s", what, w.describe())
		}
		w.pass(50 * time.Millisecond)
	}
}

func (w *world) settled(members int, names []string) bool {
	for _, name := range names {
		s := w.state(name)
		if s == nil || !s.Settled() || len(s.Ring.Members()) != members || s.Self < 0 || !s.Confirmed {
			return false
		}
		if s.Version() != w.state(names[0]).Version() {
			return false
		}
	}
	return true
}

func (w *world) state(name string) *State { return w.places[name].keeper.State() }

func (w *world) describe() string {
	if len(w.places) > 30 {
		return ""
	}
	text := ""
	for name, p := range w.places {
		text += fmt.Sprintf("\n%s of %d up=%v", name, p.storage, p.up)
		if s := p.keeper.State(); s != nil {
			text += fmt.Sprintf(" ring=%d..%d of %s read=%d self=%d confirmed=%v progress=%v members=%v removed=%v", s.Oldest(), s.Version(),
				s.Cluster(), s.Read.Version(), s.Self, s.Confirmed, s.Progress, s.Ring.Members(), s.Ring.Record().Removed)
		}
	}
	return text
}

// pass lets time pass, and checks what must hold at every moment.
func (w *world) pass(d time.Duration) {
	w.t.Helper()
	time.Sleep(d) // of the bubble: nobody really waits
	synctest.Wait()
	w.check()
}

// check verifies the package's guarantees: no version has two records, and no read quorum can miss an acknowledged
// write.
func (w *world) check() {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	checked := map[string]bool{}
	for name, p := range w.places {
		s := p.keeper.State()
		if !p.up || s == nil {
			continue
		}
		for _, r := range s.hardState.Records {
			key := fmt.Sprint(r.Cluster, " ", r.Version)
			if was, known := w.decided[key]; known && !sameRecord(&was, &r) {
				w.t.Fatalf("version %s has two records: %+v and %+v", key, was, r)
			}
			w.decided[key] = r
		}
		reader := fmt.Sprint(s.Cluster(), s.Oldest(), s.Read.Version(), s.Version())
		if s.Self < 0 || !s.Confirmed || checked[reader] {
			continue
		}
		checked[reader] = true
		for partition, acked := range w.acked {
			lacking := 0
			replicas := s.Read.Replicas(partition)
			for _, i := range replicas {
				if m := s.Read.Members()[i]; w.wouldMiss(m, s, partition, acked) {
					lacking++
				}
			}
			if lacking >= quorum.Majority(len(replicas)) {
				w.t.Fatalf("%s may read partition %d and miss write %d%s", name, partition, acked, w.describe())
			}
		}
	}
}

// wouldMiss reports whether a member would answer a read with less than an
// acknowledged write. The caller holds mu.
func (w *world) wouldMiss(m ring.Member, of *State, partition, acked int) bool {
	p := w.places[m.Name]
	s := p.keeper.State()
	if p.storage != m.Storage || !p.up || s == nil || s.Version() < of.Version() {
		return false // it does not answer, or learns first
	}
	read := of.Read.Version()
	refuses := s.Oldest() > read || s.Fence > of.Version() || s.Own().Done > read
	return !refuses && p.data.get(partition) < acked
}

// delays decides how late one message is. The caller holds mu.
func (w *world) delays() time.Duration {
	if w.dice == nil || w.dice.IntN(2) == 0 {
		return w.transit
	}
	return time.Duration(w.dice.IntN(1000)) * time.Millisecond
}

// late waits for a message's delay, and returns ctx's error.
func late(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
