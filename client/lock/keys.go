package lock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// Client runs the transactions of a lock. Both [client.Client] and the embedded client of package server implement it.
type Client interface {
	Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error)
}

// Holder describes who has a lock.
type Holder struct {
	ID    string // random, and new for each call of Acquire or Try
	Text  string // from Options.Text
	Token int64  // the fencing token, or 0 if the lock has no counter
}

// Inspect returns the holder of a lock, or [client.ErrNotFound] if the lock is free. It needs only permission to read.
func Inspect(ctx context.Context, db Client, name string) (Holder, error) {
	k, err := keysOf(name)
	if err != nil {
		return Holder{}, err
	}
	result, err := db.Txn(ctx, client.Txn{Then: k.read()})
	if err != nil {
		return Holder{}, named(name, err)
	}
	holder, err := holderOf(result.Results)
	if err != nil {
		return Holder{}, named(name, err)
	}
	return holder, nil
}

func named(name string, err error) error { return fmt.Errorf("lock %q: %w", name, err) }

// keys are those of one lock. They share a hash tag, and so an executor.
type keys struct{ lock, token string }

func keysOf(name string) (keys, error) {
	if name == "" {
		return keys{}, fmt.Errorf("%w: the lock's name is empty", client.ErrBadRequest)
	}
	if _, hasTag := keyhash.Tag(name); !hasTag {
		name = "{" + name + "}"
	}
	return keys{lock: name + ":lock", token: name + ":token"}, nil
}

// read returns the operations whose results holderOf decodes.
func (k keys) read() []client.TxnOp {
	return []client.TxnOp{client.TxnGet(k.lock), client.TxnGet(k.token)}
}

var errBadResults = errors.New("the transaction has returned the wrong number of results")

// holderOf decodes the results for a lock's two keys. The lock's value is the ID, and then a space and the text, if any.
func holderOf(results []client.BatchResult) (Holder, error) {
	if len(results) != 2 {
		return Holder{}, errBadResults
	}
	owner := &results[0]
	counter := &results[1]
	if err := owner.Err(); err != nil {
		return Holder{}, err
	}
	var holder Holder
	holder.ID, holder.Text, _ = strings.Cut(string(owner.RawValue()), " ")
	if errors.Is(counter.Err(), client.ErrNotFound) {
		return holder, nil
	}
	token, err := strconv.ParseInt(string(counter.RawValue()), 10, 64)
	if err != nil {
		return Holder{}, fmt.Errorf("%w: %q is not an integer", client.ErrRefused, counter.RawKey())
	}
	holder.Token = token
	return holder, nil
}

// claim is one owner's bid for a lock. All its transactions are safe to repeat.
type claim struct {
	keys
	db   Client
	name string
	id   string
	text string
	ttl  time.Duration
	now  func() time.Time
}

func (c *claim) value() []byte {
	if c.text == "" {
		return []byte(c.id)
	}
	return []byte(c.id + " " + c.text)
}

func (c *claim) put() client.TxnOp {
	op := client.TxnPut(c.lock, c.value())
	op.TTL = c.ttl.String()
	return op
}

func (c *claim) take() client.Txn {
	return client.Txn{
		If:   []client.Condition{client.IfMissing(c.lock)},
		Then: []client.TxnOp{c.put(), client.TxnAdd(c.token, 1)},
		Else: c.read(),
	}
}

// ifOwned returns a transaction that runs ops only while the lock is this claim's.
func (c *claim) ifOwned(ops ...client.TxnOp) client.Txn {
	return client.Txn{If: []client.Condition{client.IfValue(c.lock, c.value())}, Then: ops}
}
