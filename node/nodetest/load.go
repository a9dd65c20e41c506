package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// LoadOptions describes a load. The zero value of a field means its default.
type LoadOptions struct {
	// Writers is the number of clients that write. The default is 4.
	Writers int
	// Readers is the number of clients that read. The default is 2.
	Readers int
	// Nodes names the nodes that clients contact. By default, they use any node that is live at the time.
	Nodes []string
	// Deletes is the fraction of writes that delete an earlier key. The default is 0.2, and a negative value
	// disables deletes.
	Deletes float64
	// Retries is how many times a failed operation is retried, each time through a different node than the
	// last. The default is 0.
	Retries int
	// Every is a client's average pause between operations. The default is 10 ms.
	Every time.Duration
}

// Load is a running set of background clients. Each writer puts its own keys, deletes some of them, and records
// the outcomes in the cluster's [Ledger]. Readers continuously check keys against the ledger.
type Load struct {
	*clients
	deletes float64
	retries int

	mu     sync.Mutex // guards what follows
	report Report
	last   map[string]time.Time // when each node last acknowledged a write
}

// Report holds the results of a [Load].
type Report struct {
	Put, Deleted int     // acknowledged puts and deletes
	Read         int     // reads that returned a valid answer
	Failed       int     // operations that failed on every attempt
	Faults       []error // the errors of the first few failed operations, each joining all attempts
	// Outage is the longest time that each node went without acknowledging a write. It is measured only up to
	// the last write attempted through that node.
	Outage map[string]time.Duration
	// Wrong describes the reads whose results contradicted an acknowledged write.
	Wrong []error
}

// maxFaults limits the length of Report.Faults.
const maxFaults = 5

// Load starts background clients, which run until [Load.Stop] is called or the test finishes.
func (c *Cluster) Load(opts LoadOptions) *Load {
	opts.Writers = cmp.Or(opts.Writers, 4)
	opts.Readers = cmp.Or(opts.Readers, 2)
	opts.Deletes = cmp.Or(opts.Deletes, 0.2)
	opts.Every = cmp.Or(opts.Every, 10*time.Millisecond)
	l := &Load{
		clients: c.newClients(opts.Nodes, opts.Every), deletes: opts.Deletes, retries: opts.Retries,
		report: Report{Outage: map[string]time.Duration{}},
		last:   map[string]time.Time{},
	}
	for i := range opts.Writers {
		w := writer{Load: l, id: i, dice: l.dice(i)}
		l.start(w.dice, w.step)
	}
	for i := range opts.Readers {
		dice := l.dice(opts.Writers + i)
		l.start(dice, func(ctx context.Context) { l.read(ctx, dice) })
	}
	return l
}

// Stop stops the clients, waits for their operations in flight, and returns the results.
func (l *Load) Stop() Report {
	l.stop()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.report
}

// writer is one client that writes.
type writer struct {
	*Load
	id    int
	dice  *rand.Rand
	count int
	mine  []string // keys that this writer has put and can safely delete
}

// step puts a new key or deletes an earlier one.
func (w *writer) step(ctx context.Context) {
	if len(w.mine) > 0 && w.dice.Float64() < w.deletes {
		w.delete(ctx)
		return
	}
	w.count++
	key := fmt.Sprintf("load%d-w%d-%d", w.number, w.id, w.count)
	value := fmt.Sprintf("value %d", w.count)
	w.c.ledger.note(key, value, Unknown)
	op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte(value)}}
	tries, err := w.write(ctx, &op, &w.report.Put)
	if err != nil {
		return
	}
	w.c.ledger.note(key, value, Present)
	if tries == 1 {
		// Never delete a key whose put was retried. The failed attempt may still take effect, and would then
		// legitimately bring the key back.
		w.mine = append(w.mine, key)
	}
}

func (w *writer) delete(ctx context.Context) {
	i := w.dice.IntN(len(w.mine))
	key := w.mine[i]
	w.mine = slices.Delete(w.mine, i, i+1)
	_, value := w.c.ledger.Fate(key)
	w.c.ledger.note(key, value, Unknown)
	if _, err := w.write(ctx, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}, &w.report.Deleted); err == nil {
		w.c.ledger.note(key, value, Absent)
	}
}

// write runs op through a random node, and retries through other nodes up to the configured limit. It
// increments *count if the write is acknowledged.
func (w *writer) write(ctx context.Context, op *kv.Op, count *int) (tries int, err error) {
	err = ErrGone
	var faults []error
	for name := range w.try(w.dice) {
		tries++
		err = w.c.Do(ctx, name, op).Err
		w.trackOutage(name, err)
		if err == nil {
			break
		}
		faults = append(faults, fmt.Errorf("through %s: %w", name, err))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		*count++
	} else {
		w.failed(faults)
	}
	return tries, err
}

// failed records an operation that failed on every attempt. The caller holds mu.
func (l *Load) failed(tries []error) {
	l.report.Failed++
	if len(l.report.Faults) < maxFaults {
		l.report.Faults = append(l.report.Faults, errors.Join(tries...))
	}
}

// trackOutage updates a node's longest outage after a write through it has returned err.
func (w *writer) trackOutage(name string, err error) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if last, again := w.last[name]; again {
		w.report.Outage[name] = max(w.report.Outage[name], now.Sub(last))
	} else {
		w.last[name] = now
	}
	if err == nil {
		w.last[name] = now
	}
}

// try yields the node for each attempt of an operation, avoiding the previous node if possible.
func (l *Load) try(dice *rand.Rand) iter.Seq[string] {
	return func(yield func(string) bool) {
		last := ""
		for range 1 + l.retries {
			name := l.node(dice, last)
			if name == "" || !yield(name) {
				return
			}
			last = name
		}
	}
}

// read reads a random key whose expected state is known, and checks the reply against the ledger.
func (l *Load) read(ctx context.Context, dice *rand.Rand) {
	key, fate := l.c.ledger.pick(dice)
	if fate == Unknown {
		return
	}
	var faults []error
	for name := range l.try(dice) {
		r := l.c.Do(ctx, name, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}})
		answered := r.Err == nil || errors.Is(r.Err, kv.ErrNotFound)
		wrong := l.c.ledger.checkRead(key, fate, r)
		l.mu.Lock()
		switch {
		case wrong != nil:
			l.report.Wrong = append(l.report.Wrong, fmt.Errorf("through %s: %w", name, wrong))
		case answered:
			l.report.Read++
		}
		l.mu.Unlock()
		if answered {
			return
		}
		faults = append(faults, fmt.Errorf("through %s: %w", name, r.Err))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed(faults)
}
