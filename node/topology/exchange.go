package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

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
