package txn

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// The registry is one internal key. It has the journals other than 0 that have ever had an executor, and the open
// pauses (pause.go).

var registryKey = namespace.Internal.Key([]byte(claim.HeadName + "s"))

const (
	registryFormat = 1
	// registryFunction takes an action and its operand, and answers with the new registry.
	registryFunction = claim.FunctionPrefix + "registry"
)

// The actions of registryFunction. All remove the pauses that have expired.
const (
	addJournal = iota
	openPause
	renewPause
	closePause
)

type registry struct {
	started journalSet
	pauses  []registeredPause
}

type registeredPause struct {
	id    uint64
	until int64 // in Unix milliseconds
}

func (r *registry) encode() []byte {
	e := Encoder{registryFormat}
	e.Uint(uint64(r.started))
	for _, p := range r.pauses {
		e.Uint(p.id)
		e.Uint(uint64(p.until))
	}
	return e
}

// decodeRegistry returns the zero registry for no data.
func decodeRegistry(data []byte) (r registry, err error) {
	if len(data) == 0 {
		return r, nil
	}
	d := Decode(data)
	if err := feature.CheckFormat(d.Int(), registryFormat); err != nil {
		return r, fmt.Errorf("read the registry of transaction journals: %w", err)
	}
	for r.started = journalSet(d.Uint()); d.More(); {
		r.pauses = append(r.pauses, registeredPause{d.Uint(), int64(d.Uint())})
	}
	return r, d.Err()
}

func (r *registry) index(id uint64) int {
	return slices.IndexFunc(r.pauses, func(p registeredPause) bool { return p.id == id })
}

func updateRegistry(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	var before []byte
	if old != nil {
		before = old.Value
	}
	r, err := decodeRegistry(before)
	if err != nil {
		return nil, nil, kv.Refusal(err.Error())
	}
	d := Decode(bytes.Join(args, nil))
	action, operand, until := d.Int(), d.Uint(), now+snapshotTimeout.Milliseconds()
	r.pauses = slices.DeleteFunc(r.pauses, func(p registeredPause) bool { return p.until <= now || action == closePause && p.id == operand })
	switch at := r.index(operand); {
	case d.Err() != nil:
		return nil, nil, errArguments
	case action == addJournal:
		r.started |= 1 << operand
	case action == openPause && at < 0:
		r.pauses = append(r.pauses, registeredPause{operand, until})
	case action == renewPause && at >= 0:
		r.pauses[at].until = until
	}
	after := r.encode()
	if bytes.Equal(after, before) {
		return old, after, nil
	}
	return &kv.Entry{Value: after, ContentType: claim.Internal}, after, nil
}

func (l *Layer) changeRegistry(ctx context.Context, action int, operand uint64) (registry, error) {
	var arg Encoder
	arg.Int(action)
	arg.Uint(operand)
	r := l.doAll(ctx, []kv.Op{{Verb: kv.Update, Entry: kv.Entry{Key: registryKey}, Change: &kv.Change{Func: registryFunction, Args: [][]byte{arg}}}})[0]
	if r.Err != nil {
		return registry{}, fmt.Errorf("update the registry of transaction journals: %w", r.Err)
	}
	return decodeRegistry(r.Entry.Value)
}

func (l *Layer) readRegistry(ctx context.Context) (registry, error) {
	r := l.doAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: registryKey}}})[0]
	if err := readError(&r); err != nil {
		return registry{}, err
	}
	return decodeRegistry(r.Entry.Value)
}

// register adds the executor's journal to the registry, and learns whether it is paused. It runs between batches.
func (e *executor) register(ctx context.Context) error {
	if e.at.number == 0 {
		return nil
	}
	r, err := e.l.changeRegistry(ctx, addJournal, uint64(e.at.number))
	if err == nil {
		e.pausing = len(r.pauses) > 0
		e.paused = e.pausing && (e.paused || len(e.migration.pulls) == 0)
	}
	return err
}

// runningJournals returns those from a number on whose executor has not resigned cleanly. Only they can have claims.
func (l *Layer) runningJournals(ctx context.Context, from claim.Journal) ([]*endpoint, error) {
	r, err := l.readRegistry(ctx)
	if err != nil {
		return nil, err
	}
	return l.unresigned(ctx, (r.started|1)>>from<<from)
}

func (l *Layer) unresigned(ctx context.Context, among journalSet) (running []*endpoint, err error) {
	journals := slices.Collect(among.all())
	for i, r := range l.doAll(ctx, headReads(journals)) {
		h, err := headOf(&r)
		if err != nil {
			return nil, err
		}
		if h.unclean {
			running = append(running, l.endpoints.of(journals[i]))
		}
	}
	return running, nil
}

func headReads(journals []claim.Journal) []kv.Op {
	ops := make([]kv.Op, len(journals))
	for i, j := range journals {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: headKeys[j]}}
	}
	return ops
}
