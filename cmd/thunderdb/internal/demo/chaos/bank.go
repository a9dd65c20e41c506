package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	accounts       = 10
	openingBalance = 100
	tellers        = 3
	// Each teller, and the auditor, pauses between two transactions.
	transferPause = 50 * time.Millisecond
	auditPause    = 100 * time.Millisecond
)

// BankCounts describes the transfers so far.
type BankCounts struct {
	Transfers int64 `json:"transfers"` // acknowledged
	Audits    int64 `json:"audits"`    // atomic reads of all accounts
	Wrong     int64 `json:"wrong"`     // audits with a wrong total or an invalid balance
	Total     int64 `json:"total"`     // at the latest audit
	Expected  int64 `json:"expected"`
	// Fault describes the first wrong audit.
	Fault string `json:"fault,omitempty"`
}

func (c *BankCounts) String() string {
	text := fmt.Sprintf("Bank: total %s of %s after %s transfers; %s of %s atomic reads were wrong.", humanize.Comma(c.Total),
		humanize.Comma(c.Expected), humanize.Comma(c.Transfers), humanize.Comma(c.Wrong), humanize.Comma(c.Audits))
	if c.Fault != "" {
		text += "\n  " + c.Fault
	}
	return text
}

// bank moves money between accounts with transactions, and checks that the total never changes. That
// holds whether or not a transfer with an unknown outcome was applied.
type bank struct {
	load   *Workload
	opened bool // used by run, and then by check

	mu     sync.Mutex
	counts BankCounts
}

func (b *bank) key(account int) string { return b.load.cfg.Prefix + "bank/" + strconv.Itoa(account) }

// snapshot returns a copy of the counts, or nil for a nil bank.
func (b *bank) snapshot() *BankCounts {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return new(b.counts)
}

func (b *bank) send(ctx context.Context, t client.Txn) (*client.TxnResult, error) {
	n := b.load.pick(time.Now())
	result, err := n.Txn(ctx, t)
	n.note(err, time.Now())
	return result, err
}

// retry repeats a step until it succeeds or ctx is done.
func retry(ctx context.Context, step func(context.Context) error) error {
	for {
		err := step(ctx)
		if err == nil || isPermanent(err) || !sleep.For(ctx, tryAgainAfter) {
			return err
		}
	}
}

// open creates the accounts. Its condition makes a delayed duplicate harmless.
func (b *bank) open(ctx context.Context) error {
	if b.opened {
		return nil
	}
	t := client.Txn{If: []client.Condition{client.IfMissing(b.key(0))}}
	for account := range accounts {
		t.Then = append(t.Then, client.TxnPut(b.key(account), []byte(strconv.Itoa(openingBalance))))
	}
	_, err := b.send(ctx, t)
	b.opened = err == nil
	return err
}

// run transfers and audits until ctx is done.
func (b *bank) run(ctx context.Context) error {
	if err := retry(ctx, b.open); ctx.Err() != nil {
		return nil
	} else if err != nil {
		return fmt.Errorf("open the bank: %w", err)
	}
	var group sync.WaitGroup
	for teller := range uint64(tellers) {
		dice := rand.New(rand.NewPCG(teller, b.load.cfg.Seed))
		group.Go(func() {
			for sleep.For(ctx, transferPause) {
				b.transfer(ctx, dice)
			}
		})
	}
	for sleep.For(ctx, auditPause) {
		_ = b.audit(ctx) // expected during faults; the final audit must succeed
	}
	group.Wait()
	return nil
}

func (b *bank) transfer(ctx context.Context, dice *rand.Rand) {
	from := dice.IntN(accounts)
	amount := 1 + dice.Int64N(openingBalance/2)
	to := (from + 1 + dice.IntN(accounts-1)) % accounts
	result, err := b.send(ctx, client.Txn{
		If:   []client.Condition{client.IfAtLeast(b.key(from), amount)},
		Then: []client.TxnOp{client.TxnAdd(b.key(from), -amount), client.TxnAdd(b.key(to), amount)},
	})
	if err == nil && result.Succeeded {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.counts.Transfers++
	}
}

// audit reads all accounts in one transaction.
func (b *bank) audit(ctx context.Context) error {
	var t client.Txn
	for account := range accounts {
		t.Then = append(t.Then, client.TxnGet(b.key(account)))
	}
	result, err := b.send(ctx, t)
	if err == nil {
		b.record(result.Results)
	}
	return err
}

func (b *bank) record(balances []client.BatchResult) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := &b.counts
	fault := ""
	c.Audits++
	c.Total = 0
	for i := range balances {
		r := &balances[i]
		balance, err := strconv.ParseInt(string(r.RawValue()), 10, 64)
		c.Total += balance
		if r.Err() != nil {
			fault = r.RawKey() + " is missing"
		} else if err != nil || balance < 0 {
			fault = fmt.Sprintf("%s holds %.32q", r.RawKey(), r.RawValue())
		}
	}
	if fault == "" && c.Total != c.Expected {
		fault = fmt.Sprintf("the total is %d", c.Total)
	}
	if fault != "" {
		c.Wrong++
		if c.Wrong == 1 {
			c.Fault = time.Now().Format("15:04:05.000") + "  " + fault
		}
	}
}

// check makes the final audit, after run has returned.
func (b *bank) check(ctx context.Context) error {
	if err := retry(ctx, b.open); err != nil {
		return err
	}
	return retry(ctx, b.audit)
}
