package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// The questions that keepers put to each other, see [Keeper.Answers].
const (
	askExchange = "ring-exchange" // Knowledge both ways
	askPrepare  = "ring-prepare"  // the two phases of a vote
	askAccept   = "ring-accept"
	askChange   = "ring-change" // to propose a change: a leave, a forget
	askForce    = "ring-force"  // to adopt a record that nobody voted on
)

// askTimeout bounds one question, changeTimeout one that needs votes, or by which
// partitions may have to be emptied.
const (
	askTimeout    = 2 * time.Second
	changeTimeout = 10 * time.Second
)

// Knowledge is what one keeper tells another.
type Knowledge struct {
	Storage  uint64              `json:"storage,string"` // of the sender
	Cache    bool                `json:"cache,omitempty"`
	Records  []ring.Record       `json:"records,omitempty"` // of all versions that are live for it
	Named    versions            `json:"named,omitzero"`    // in place of Records that the receiver has
	Progress map[uint64]Progress `json:"numbers,omitempty"`
	Clock    uint64              `json:"clock"` // its highest reading so far
	// Brief says that Progress is that of the sender and the receiver alone, and that the answer
	// may be so, too. Who was refused needs that of all, to see that reads have moved on.
	Brief bool `json:"brief,omitempty"`
	// Lacks says that the sender does not have the records that were named to it, and has
	// learned nothing.
	Lacks bool `json:"lacks,omitempty"`
}

// versions names the records of consecutive ring versions. A record has a kilobyte for each ten
// members, and members tell each other several times in each change how far they are.
type versions struct {
	Cluster string `json:"cluster"` // that the last one is of
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
}

// version returns the newest ring version in it, 0 if there is none.
func (in *Knowledge) version() uint64 {
	if len(in.Records) == 0 {
		return in.Named.To
	}
	return in.Records[len(in.Records)-1].Version
}

// between returns the same with the progress of two members alone.
func (in Knowledge) between(a, b uint64) Knowledge {
	in.Progress, in.Brief = maps.Clone(in.Progress), true
	maps.DeleteFunc(in.Progress, func(of uint64, _ Progress) bool { return of != a && of != b })
	return in
}

// named returns the same for a node that has the records.
func (in Knowledge) named() Knowledge {
	if n := len(in.Records); n > 0 {
		newest := &in.Records[n-1]
		in.Named = versions{Cluster: newest.Cluster, From: in.Records[0].Version, To: newest.Version}
		in.Records = nil
	}
	return in
}

// knowledge returns what this keeper knows.
func (k *Keeper) knowledge() Knowledge {
	h := k.hardState()
	return Knowledge{
		Storage: k.cfg.Storage, Cache: k.cfg.Cache,
		Records: h.Records, Progress: h.Progress, Clock: k.clock.Last(),
	}
}

// learn takes over what another keeper knows.
func (k *Keeper) learn(ctx context.Context, in *Knowledge) error {
	k.clock.Observe(in.Clock)
	if err := k.update(ctx, func(h *hardState) error { return h.merge(in) }); err != nil {
		return err
	}
	k.heard.Store(in.Storage, in.version())
	return nil
}

// Answers returns the functions that answer other keepers, by the name of the question.
// Questions and answers are JSON.
func (k *Keeper) Answers() map[string]func(context.Context, json.RawMessage) (any, error) {
	return map[string]func(context.Context, json.RawMessage) (any, error){
		askExchange: answer(k.answerExchange),
		askPrepare:  answer(k.answerPrepare),
		askAccept:   answer(k.answerAccept),
		askChange:   answer(k.answerChange),
		askForce:    answer(k.answerExchange),
	}
}

// answer makes an answer of a function that takes a decoded question.
func answer[In, Out any](do func(context.Context, *In) (Out, error)) func(context.Context, json.RawMessage) (any, error) {
	return func(ctx context.Context, raw json.RawMessage) (any, error) {
		in := new(In)
		if err := json.Unmarshal(raw, in); err != nil {
			return nil, fmt.Errorf("read a question about the ring: %w", err)
		}
		return do(ctx, in)
	}
}

func (k *Keeper) answerExchange(ctx context.Context, in *Knowledge) (Knowledge, error) {
	err := k.learn(ctx, in)
	if errors.Is(err, errLacks) {
		return Knowledge{Storage: k.cfg.Storage, Lacks: true}, nil
	}
	if err != nil {
		return Knowledge{}, err
	}
	out := k.knowledge()
	if out.version() == in.version() {
		if out = out.named(); in.Brief {
			out = out.between(out.Storage, in.Storage)
		}
	}
	return out, nil
}

// Refresh tells a node what is known here of the ring, and learns what it knows. If that
// brings partitions here, Refresh waits for the users of older states under which this node
// held them. So a user of an older state has to release it first.
func (k *Keeper) Refresh(ctx context.Context, node string) error {
	_, err := k.exchange(ctx, node, k.knowledge().named())
	return err
}

// exchange tells a node something, with records named if it probably has them, and returns what
// the node knows.
func (k *Keeper) exchange(ctx context.Context, node string, in Knowledge) (Knowledge, error) {
	var out Knowledge
	err := k.ask(ctx, node, askExchange, in, &out)
	if err == nil && out.Lacks {
		out = Knowledge{}
		err = k.ask(ctx, node, askExchange, k.knowledge(), &out)
	}
	if err == nil {
		err = k.learn(ctx, &out)
	}
	if err != nil {
		return out, fmt.Errorf("%s with %s: %w", askExchange, node, err)
	}
	return out, nil
}

// ask asks a node a question.
func (k *Keeper) ask(ctx context.Context, node, question string, in, out any) error {
	timeout := askTimeout
	if question == askChange || question == askForce {
		timeout = changeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return k.asker.Ask(ctx, node, question, in, out)
}

// each does something for all of some values at once. It returns the errors in the same
// order.
func each[T any](of []T, do func(T) error) []error {
	errs := make([]error, len(of))
	var doing sync.WaitGroup
	for i, one := range of {
		doing.Go(func() { errs[i] = do(one) })
	}
	doing.Wait()
	return errs
}

const (
	// maxTalks is how many nodes are talked to at once.
	maxTalks = 8
	// asked is how many nodes are asked at random at each tick, while a change is under way or
	// the ring is not confirmed.
	asked = 3
)

// contacts is what became of talks with other nodes, by their names.
type contacts map[string]contact

type contact struct {
	busy   bool      // a talk is under way
	told   mark      // what the node knows of this one
	failed time.Time // when the last talk failed; zero: it did not
}

// mark is what others are told at once when it changes.
type mark struct {
	hi, lo uint64
	own    Progress
}

func markOf(h *hardState) mark { return mark{hi: h.hi(), lo: h.lo(), own: h.own()} }

// forget drops nodes that the pool does not know any more.
func (c contacts) forget(view *membership.View) {
	maps.DeleteFunc(c, func(name string, _ contact) bool {
		_, known := view.Find(name)
		return !known
	})
}

// talk exchanges knowledge with nodes that know a newer ring, with all members that do not
// know this node's progress, and now and then with some others. One of these is told the
// progress of all, for there may be members that do not reach each other.
func (d *driver) talk(ctx context.Context, view *membership.View) {
	s := d.State()
	d.contacts.forget(view)
	for _, name := range d.ahead(s, view) {
		d.talkTo(ctx, name, false)
	}
	if s == nil {
		return
	}
	others := d.others(s, view)
	for _, name := range others {
		if !d.hasTold(s, name) {
			d.talkTo(ctx, name, false)
		}
	}
	if s.Settled() && s.Confirmed || time.Since(d.asked) < tick {
		return
	}
	d.asked = time.Now()
	for i, at := range rand.Perm(len(others))[:min(asked, len(others))] {
		d.talkTo(ctx, others[at], i == 0)
	}
}

// ahead returns some of the other nodes that are up and know a newer ring.
func (d *driver) ahead(s *State, view *membership.View) []string {
	var out []string
	for _, n := range view.Nodes() {
		if n.Name != d.cfg.Name && up(n) && n.Ring > 0 && (s == nil || n.Ring > s.Version()) {
			out = append(out, n.Name)
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out[:min(asked, len(out))]
}

// others returns the other members of live versions that are up.
func (d *driver) others(s *State, view *membership.View) []string {
	var out []string
	for m := range s.members() {
		if m.Name != d.cfg.Name && d.isUp(view, m) && !slices.Contains(out, m.Name) {
			out = append(out, m.Name)
		}
	}
	return out
}

// hasTold reports whether a node knows this node's progress. A node that takes no part has
// none.
func (d *driver) hasTold(s *State, name string) bool {
	_, takesPart := s.Progress[d.cfg.Storage]
	return !takesPart || d.contacts[name].told == markOf(s.hardState)
}

// talkTo exchanges knowledge with a node in the background, unless it does so already or has
// just failed to. It tells the progress of all members, or of the two alone.
func (d *driver) talkTo(ctx context.Context, name string, ofAll bool) {
	c := d.contacts[name]
	if c.busy || d.talking == maxTalks || time.Since(c.failed) < tick {
		return
	}
	c.busy = true
	d.contacts[name] = c
	d.talking++
	d.working.Go(func() {
		told, in := markOf(d.hardState()), d.knowledge().named()
		if n, _ := d.pool.View().Find(name); !ofAll {
			in = in.between(in.Storage, n.Storage)
		}
		_, err := d.exchange(ctx, name, in)
		if ctx.Err() == nil {
			d.talked <- talkResult{name, told, err} // there is room for maxTalks
		}
	})
}

// talkResult is how a talk with a node has ended.
type talkResult struct {
	with string
	told mark
	err  error
}

// note remembers how a talk has ended.
func (d *driver) note(t talkResult) {
	d.talking--
	if t.err != nil {
		d.contacts[t.with] = contact{told: d.contacts[t.with].told, failed: time.Now()}
		d.complain(fmt.Sprintf("talk to %s about the ring", t.with), t.err)
		return
	}
	d.contacts[t.with] = contact{told: t.told}
}
