package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Fate is the expected state of a key, given the replies that its writer received.
type Fate int

// The expected states of a key.
const (
	// Unknown means that the last write is in flight or has failed, so it may or may not have been applied.
	Unknown Fate = iota
	// Present means that the key's put was acknowledged.
	Present
	// Absent means that the key's deletion was acknowledged.
	Absent
)

// Ledger tracks the expected state of keys that are written once and may later be deleted. Its methods are safe
// for concurrent use.
type Ledger struct {
	mu     sync.Mutex // guards what follows
	keys   []string   // in the order of their first writes
	fates  map[string]Fate
	values map[string]string
}

func newLedger() *Ledger {
	return &Ledger{fates: make(map[string]Fate), values: make(map[string]string)}
}

// note records a key's value and expected state.
func (l *Ledger) note(key, value string, fate Fate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, again := l.fates[key]; !again {
		l.keys = append(l.keys, key)
	}
	l.fates[key] = fate
	l.values[key] = value
}

// pick returns a random key and its expected state, or Unknown if the ledger is empty.
func (l *Ledger) pick(dice *rand.Rand) (string, Fate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.keys) == 0 {
		return "", Unknown
	}
	key := l.keys[dice.IntN(len(l.keys))]
	return key, l.fates[key]
}

// Fate returns a key's expected state and the value that was written to it.
func (l *Ledger) Fate(key string) (Fate, string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fates[key], l.values[key]
}

// Keys returns the sorted keys that have the given expected state.
func (l *Ledger) Keys(fate Fate) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for _, key := range l.keys {
		if l.fates[key] == fate {
			out = append(out, key)
		}
	}
	slices.Sort(out)
	return out
}

// checkRead returns an error if r, the reply to a read of key, contradicts an acknowledged write. before is the
// key's expected state when the read began. The reply is ignored if that state has changed since, or if the
// read failed.
func (l *Ledger) checkRead(key string, before Fate, r node.Reply) error {
	after, value := l.Fate(key)
	missing := errors.Is(r.Err, kv.ErrNotFound)
	switch {
	case after != before, r.Err != nil && !missing:
		return nil
	case after == Present && missing:
		return fmt.Errorf("%q was acknowledged and is not found", key)
	case after == Present && string(r.Entry.Value) != value:
		return fmt.Errorf("%q is %q, acknowledged was %q", key, r.Entry.Value, value)
	case after == Absent && !missing:
		return fmt.Errorf("%q is %q, its deletion was acknowledged", key, r.Entry.Value)
	}
	return nil
}

// CheckSet reads every key that the [Ledger] lists as present through every live node, and returns an error if
// a value is missing or wrong. It retries reads that fail, but not reads that return a wrong answer.
func (c *Cluster) CheckSet() error { return c.checkFates(Present, c.Live()) }

// CheckGone returns an error if any live node returns or lists a key whose deletion was acknowledged.
func (c *Cluster) CheckGone() error { return c.checkGone(c.Live()) }

func (c *Cluster) checkGone(through []string) error {
	if err := c.checkFates(Absent, through); err != nil {
		return err
	}
	var listed map[string]string
	for _, name := range through {
		err := c.await(pollEvery, func() (err error) {
			listed, err = c.List(name)
			return err
		})
		if err != nil {
			return fmt.Errorf("list through %s: %w", name, err)
		}
		for _, key := range slices.Sorted(maps.Keys(listed)) {
			if fate, _ := c.ledger.Fate(key); fate == Absent {
				return fmt.Errorf("%q is listed through %s, its deletion was acknowledged", key, name)
			}
		}
	}
	return nil
}

// readAtOnce is how many keys are read together.
const readAtOnce = 100

func (c *Cluster) checkFates(fate Fate, through []string) error {
	for _, name := range through {
		for keys := range slices.Chunk(c.ledger.Keys(fate), readAtOnce) {
			if err := c.checkKeys(name, keys, fate); err != nil {
				return fmt.Errorf("through %s: %w", name, err)
			}
		}
	}
	return nil
}

// checkKeys reads keys through a node until it has answered for all of them.
func (c *Cluster) checkKeys(name string, keys []string, fate Fate) error {
	var wrong error
	err := c.await(pollEvery, func() error {
		ops := make([]kv.Op, len(keys))
		for i, key := range keys {
			ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}
		}
		var failed []string
		var why error
		for i, r := range c.DoAll(context.Background(), name, ops) {
			wrong = c.ledger.checkRead(keys[i], fate, r)
			if wrong != nil {
				return nil
			}
			if r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound) {
				failed = append(failed, keys[i])
				why = r.Err
			}
		}
		keys = failed
		return why
	})
	return errors.Join(wrong, err)
}
