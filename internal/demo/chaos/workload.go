package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// Config says what is written, and where to.
type Config struct {
	Addrs  []string       // of nodes, as client.New takes them
	Client client.Options // Timeout and Tries are set by New
	// Prefix begins all keys. Nobody else may write any that begins so.
	Prefix string
	// Keys is how many there are, and Writers how many clients write them at once.
	Keys, Writers int
	// Rate is how many writes a second are begun at most, by all writers.
	Rate int
	// Seed says which keys are written in which order.
	Seed uint64
	// Bank adds transfers between accounts, which need transactions. Clean does not delete the accounts.
	Bank bool
}

// Counts is what has happened so far.
type Counts struct {
	Acknowledged int64 // writes, deletions included
	Lost         int64 // faults: acknowledged writes that a later read did not find
	Refused      int64 // tries of reads and writes that failed
	// Wait is the longest that one read or write had to be repeated until it was done. One that
	// still waits counts. Lately is the same since Mark.
	Wait, Lately time.Duration
	Bank         *BankCounts // nil without Config.Bank
}

// Fault is an acknowledged write that was not found.
type Fault struct {
	Key  string    `json:"key"`
	What string    `json:"what"`
	At   time.Time `json:"at"` // of the read
}

// Workload is clients that write, and know what has to be there. Its methods are safe for concurrent
// use, but for Run, Check and Clean, which are called one after the other.
type Workload struct {
	cfg     Config
	nodes   []*node
	turn    atomic.Uint32
	limit   *rate.Limiter
	writers []*writer
	bank    *bank // nil without Config.Bank

	mu     sync.Mutex // guards what follows
	counts Counts
	faults []Fault // the first few
}

// writer is one client, which does one thing at a time.
type writer struct {
	*Workload
	name    int
	dice    *rand.Rand
	records []record     // of its keys
	since   atomic.Int64 // when the request that is under way was first sent, in nanoseconds since 1970; 0 for none
}

const (
	// tryFor is how long a node has for an answer, before another is asked.
	tryFor = time.Second
	// tryAgainAfter is the pause before that.
	tryAgainAfter = 20 * time.Millisecond
	// clocks is how much those of nodes may differ.
	clocks = 500 * time.Millisecond
	// maxFaults is how many faults are kept.
	maxFaults = 20
)

// New returns a workload that has not begun.
func New(cfg Config) (*Workload, error) {
	w := &Workload{cfg: cfg, limit: rate.NewLimiter(rate.Limit(cfg.Rate), cfg.Writers)}
	cfg.Client.Tries, cfg.Client.Timeout = 1, tryFor
	for _, addr := range cfg.Addrs {
		c, err := cfg.Client.New(addr)
		if err != nil {
			return nil, err
		}
		w.nodes = append(w.nodes, &node{Client: c})
	}
	for i := range cfg.Writers {
		keys := (cfg.Keys + i) / cfg.Writers
		w.writers = append(w.writers, &writer{
			Workload: w, name: i, dice: rand.New(rand.NewPCG(cfg.Seed, uint64(i))), records: make([]record, keys),
		})
	}
	if cfg.Bank {
		w.bank = &bank{load: w, counts: BankCounts{Expected: accounts * openingBalance}}
	}
	return w, nil
}

// Close closes the connections.
func (w *Workload) Close() {
	for _, n := range w.nodes {
		n.Close()
	}
}

// Run writes until ctx ends, and then returns nil once what is under way has ended. The error is one
// that no repetition would help, such as a token that is missing.
func (w *Workload) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	if w.bank != nil {
		group.Go(func() error { return w.bank.run(ctx) })
	}
	for _, one := range w.writers {
		group.Go(func() error {
			for w.limit.Wait(ctx) == nil {
				if err := one.turn(ctx); err != nil && !errors.Is(err, errStopped) {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// turn reads one of the keys, and writes it.
func (w *writer) turn(ctx context.Context) error {
	number := w.dice.IntN(len(w.records))
	remove := w.dice.IntN(4) == 0
	r, key := &w.records[number], w.key(number)
	if time.Now().Before(r.lingers) {
		return nil
	}
	found, err := w.read(ctx, key)
	if err != nil {
		return err
	}
	w.compare(key, r, found)
	r.tried = r.next(remove)
	if r.lingers, err = w.write(ctx, key, r.tried); err != nil {
		return err
	}
	r.ack()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.Acknowledged++
	return nil
}

// read returns what a key holds, "" for nothing.
func (w *writer) read(ctx context.Context, key string) (found string, err error) {
	_, err = w.persist(ctx, func(ctx context.Context, n *node) error {
		item, err := n.Get(ctx, key)
		if errors.Is(err, client.ErrNotFound) {
			found = ""
			return nil
		}
		if err == nil {
			found = string(item.Value)
		}
		return err
	})
	return found, err
}

// write returns until when a try that failed may still be carried out.
func (w *writer) write(ctx context.Context, key string, s state) (lingers time.Time, err error) {
	return w.persist(ctx, func(ctx context.Context, n *node) error {
		if !s.stored {
			return n.Delete(ctx, key)
		}
		_, err := n.Put(ctx, key, []byte(s.value()), client.ContentType("text/plain"))
		return err
	})
}

func (w *writer) key(number int) string { return fmt.Sprintf("%s%d/%d", w.cfg.Prefix, w.name, number) }

// compare judges what a read has found.
func (w *Workload) compare(key string, r *record, found string) {
	wrong := r.judge(found)
	if wrong == "" {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.Lost++
	if len(w.faults) < maxFaults {
		w.faults = append(w.faults, Fault{Key: key, What: wrong, At: time.Now()})
	}
}

// errStopped says that ctx has ended before a request was done.
var errStopped = errors.New("stopped")

// persist sends a request to one node after the other until it is done or ctx ends. It returns until
// when a try that failed may still be carried out.
func (w *writer) persist(ctx context.Context, send func(context.Context, *node) error) (lingers time.Time, err error) {
	began := time.Now()
	w.since.Store(began.UnixNano())
	defer w.since.Store(0)
	for {
		sent := time.Now()
		n := w.pick(sent)
		err := send(context.WithoutCancel(ctx), n)
		n.note(err, time.Now())
		if errors.Is(err, client.ErrUnclear) {
			lingers = sent.Add(tryFor + clocks) // docs/reference/errors.md, Errors
		}
		switch {
		case err == nil:
			w.waited(time.Since(began))
			return lingers, nil
		case hopeless(err):
			return lingers, err
		}
		w.refused()
		if !sleep.For(ctx, tryAgainAfter) {
			w.waited(time.Since(began))
			return lingers, errStopped
		}
	}
}

func (w *Workload) waited(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.Wait, w.counts.Lately = max(w.counts.Wait, d), max(w.counts.Lately, d)
}

// Mark begins Counts.Lately anew.
func (w *Workload) Mark() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.Lately = 0
}

func (w *Workload) refused() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.Refused++
}

// Counts returns what has happened so far.
func (w *Workload) Counts() Counts {
	w.mu.Lock()
	counts := w.counts
	w.mu.Unlock()
	counts.Bank = w.bank.snapshot()
	for _, one := range w.writers {
		if since := one.since.Load(); since != 0 {
			waits := time.Since(time.Unix(0, since))
			counts.Wait, counts.Lately = max(counts.Wait, waits), max(counts.Lately, waits)
		}
	}
	return counts
}

// Faults returns the first faults that were found.
func (w *Workload) Faults() []Fault {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]Fault(nil), w.faults...)
}
