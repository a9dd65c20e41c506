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

// Config describes a workload and the cluster that it runs against.
type Config struct {
	Addrs  []string       // node addresses, in the format of client.New
	Client client.Options // Timeout and Tries are set by New
	// Prefix is the prefix of all keys. No other client may write keys with this prefix.
	Prefix string
	// Keys is the total number of keys, and Writers is the number of concurrent clients that share them.
	Keys, Writers int
	// Rate limits the writes per second of all writers together.
	Rate int
	// Seed is the random seed that determines the order in which keys are written.
	Seed uint64
	// Bank adds transfers between accounts, which need transactions. Clean does not delete the accounts.
	Bank bool
}

// Counts holds the running statistics of a workload.
type Counts struct {
	Acknowledged int64 // writes, deletions included
	Lost         int64 // faults: acknowledged writes that a later read did not find
	Refused      int64 // failed attempts to read or write
	// Wait is the longest time that one read or write has taken, including retries and requests still in
	// flight. Lately is the longest such time since the last call of Mark.
	Wait, Lately time.Duration
	Bank         *BankCounts // nil without Config.Bank
}

// Fault is an acknowledged write that was not found.
type Fault struct {
	Key  string    `json:"key"`
	What string    `json:"what"`
	At   time.Time `json:"at"` // when the read detected the loss
}

// Workload is a set of clients that write keys and verify them. Run, Check and Clean must be called
// sequentially. The other methods are safe for concurrent use.
type Workload struct {
	cfg     Config
	nodes   []*node
	turn    atomic.Uint32
	limit   *rate.Limiter
	writers []*writer
	bank    *bank // nil without Config.Bank

	mu     sync.Mutex // guards what follows
	counts Counts
	faults []Fault // the first maxFaults lost writes
}

// writer is one client, which sends one request at a time.
type writer struct {
	*Workload
	name    int
	dice    *rand.Rand
	records []record     // one record for each key that it owns
	since   atomic.Int64 // when the current request was first sent, in Unix nanoseconds, or 0 if idle
}

const (
	// tryFor is the timeout of one attempt, after which another node is tried.
	tryFor = time.Second
	// tryAgainAfter is the pause between attempts.
	tryAgainAfter = 20 * time.Millisecond
	// maxClockSkew is the largest expected difference between the nodes' clocks.
	maxClockSkew = 500 * time.Millisecond
	// maxFaults is how many faults are kept.
	maxFaults = 20
)

// New creates a workload. Call Run to start it.
func New(cfg Config) (*Workload, error) {
	w := &Workload{cfg: cfg, limit: rate.NewLimiter(rate.Limit(cfg.Rate), cfg.Writers)}
	cfg.Client.Tries = 1
	cfg.Client.Timeout = tryFor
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

// Run writes until ctx is done, waits for the requests in flight, and returns nil. It returns early with an
// error if a request fails permanently, for example because a token is missing.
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

// turn reads and verifies a random key, and then overwrites or deletes it.
func (w *writer) turn(ctx context.Context) error {
	number := w.dice.IntN(len(w.records))
	remove := w.dice.IntN(4) == 0
	r := &w.records[number]
	key := w.key(number)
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

// read returns a key's value, or "" if the key is absent.
func (w *writer) read(ctx context.Context, key string) (found string, err error) {
	_, err = w.sendWithRetry(ctx, func(ctx context.Context, n *node) error {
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

// write puts or deletes key, with retries. It returns the time until which a failed attempt may still take
// effect.
func (w *writer) write(ctx context.Context, key string, s state) (lingers time.Time, err error) {
	return w.sendWithRetry(ctx, func(ctx context.Context, n *node) error {
		if !s.stored {
			return n.Delete(ctx, key)
		}
		_, err := n.Put(ctx, key, []byte(s.value()), client.ContentType("text/plain"))
		return err
	})
}

func (w *writer) key(number int) string { return fmt.Sprintf("%s%d/%d", w.cfg.Prefix, w.name, number) }

// compare checks a value that was read against the key's record, and counts a lost write if it is wrong.
func (w *Workload) compare(key string, r *record, found string) {
	wrong := r.checkRead(found)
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

// errStopped is returned if the workload is stopped before a request succeeds.
var errStopped = errors.New("stopped")

// sendWithRetry tries one node after another until it succeeds, fails permanently, or ctx is done. It
// returns the time until which a failed attempt may still take effect.
func (w *writer) sendWithRetry(ctx context.Context, send func(context.Context, *node) error) (lingers time.Time, err error) {
	began := time.Now()
	w.since.Store(began.UnixNano())
	defer w.since.Store(0)
	for {
		sent := time.Now()
		n := w.pick(sent)
		err := send(context.WithoutCancel(ctx), n)
		n.note(err, time.Now())
		if errors.Is(err, client.ErrUnclear) {
			lingers = sent.Add(tryFor + maxClockSkew) // See docs/reference/errors.md.
		}
		switch {
		case err == nil:
			w.waited(time.Since(began))
			return lingers, nil
		case isPermanent(err):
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
	w.counts.Wait = max(w.counts.Wait, d)
	w.counts.Lately = max(w.counts.Lately, d)
}

// Mark resets Counts.Lately. Call it when a fault is injected.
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

// Counts returns a snapshot of the workload's statistics.
func (w *Workload) Counts() Counts {
	w.mu.Lock()
	counts := w.counts
	w.mu.Unlock()
	counts.Bank = w.bank.snapshot()
	for _, one := range w.writers {
		if since := one.since.Load(); since != 0 {
			waits := time.Since(time.Unix(0, since))
			counts.Wait = max(counts.Wait, waits)
			counts.Lately = max(counts.Lately, waits)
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
