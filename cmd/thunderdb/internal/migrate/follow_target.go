package migrate

import (
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

const (
	// pageKeys is the number of keys in a page of a listing or a manifest.
	pageKeys = 1000
	// maxLuaArgs is the most arguments that commit.lua can pass to a command.
	maxLuaArgs = 7900
	// A batch of at least largeBatchOps is withdrawn after maxTimeouts.
	largeBatchOps = 500
	maxTimeouts   = 3
)

//go:embed commit.lua
var commitScript string

var (
	errSuperseded = errors.New("another import has taken over, or the key " + stateKey + " was deleted")
	errTooSlow    = errors.New("the cluster cannot commit it within the time limit of a request")
	errLapsed     = errors.New("keys may have expired in the cluster while the import was interrupted")
)

// target is the cluster that receives the import. It is safe for concurrent use.
//
// Each commit replaces the token in the state with a new one, on the condition that it finds the token of
// the previous commit. So a commit can be sent again, and a delayed one has no effect.
type target struct {
	nodes
	databases []int        // The import covers these.
	lead      atomic.Int64 // Expiries within this time.Duration from now are held.
	held      heldKeys
	skipped   atomic.Int64 // A finished import has left out this many keys.
	writing   atomic.Bool  // The last commit has changed data.

	turn     sync.Mutex // guards the following fields, and is held during a commit
	token    string
	sequence int
	acquired bool
}

// newTarget returns a target that covers all databases.
func newTarget(connect Connect, say func(format string, args ...any)) *target {
	t := &target{nodes: nodes{connect: connect, say: say, owner: rand.Text()}}
	for db := range namespace.Databases {
		t.databases = append(t.databases, db)
	}
	return t
}

// batch is the argument of a commit.
type batch struct {
	ops       []op
	manifest  string // The helpers that record keys append to this list.
	guarded   bool   // The commit fails with errLapsed if a key may have expired.
	afterLoad bool   // A bulk load has changed data since the previous commit.
}

func (b batch) changesData() bool { return b.afterLoad || slices.ContainsFunc(b.ops, op.changesData) }

// commandError is the error reply to an op. The ops before it in its batch were applied.
type commandError struct {
	reply     string
	unapplied int // This counts the op and those after it.
}

func (e commandError) Error() string { return e.reply }

// rejectsData reports whether the reply has the generic error code. Other codes, such as OOM and WRONGTYPE,
// describe the state of the cluster.
func (e commandError) rejectsData() bool { return strings.HasPrefix(e.reply, "ERR ") }

// outcome is the reply of commit.lua.
type outcome struct {
	Superseded, Lapsed bool
	Recorded           int // This many entries were added to the manifest.
	Failed             int // The op with this index returned Error.
	Error              string
}

func (t *target) state(ctx context.Context) (s state, err error) {
	err = t.read(ctx, call(0, "HGETALL", stateKey), &s)
	return s, err
}

// listAll visits the pages of keys of the databases that the import covers.
func (t *target) listAll(ctx context.Context, visit func(db int, keys []client.KeyInfo) error) error {
	for _, db := range t.databases {
		if err := t.list(ctx, db, func(keys []client.KeyInfo) error { return visit(db, keys) }); err != nil {
			return err
		}
	}
	return nil
}

// acquire makes all commits fail that are in flight, from any process, and returns the state. Only its first
// call takes the import over from another process. It must not run concurrently with commit.
func (t *target) acquire(ctx context.Context, source string) (state, error) {
	if !t.acquired {
		err := t.retry(ctx, 0, func(c *client.Client) error {
			_, err := c.Command(ctx, 0, []string{"HSET", stateKey, fieldToken, t.newToken(), fieldSource, source})
			return err
		})
		if err != nil {
			return nil, err
		}
		t.acquired = true
	}
	for {
		s, err := t.state(ctx)
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(s[fieldToken], t.owner) {
			return nil, errSuperseded
		}
		t.token = s[fieldToken]
		if _, err := t.commit(ctx, batch{}); !errors.Is(err, errSuperseded) {
			return s, err
		}
	}
}

// awaitTakeover returns errSuperseded when another process has acquired the import. It guards bulk loads,
// which do not check the token.
func (t *target) awaitTakeover(ctx context.Context) error {
	for range sleep.Ticks(ctx, time.Second) {
		s, err := t.state(ctx)
		if err != nil {
			return err
		}
		if !strings.HasPrefix(s[fieldToken], t.owner) {
			return errSuperseded
		}
	}
	return context.Cause(ctx)
}

func (t *target) newToken() string {
	t.sequence++
	return t.owner + "-" + itoa(t.sequence)
}

// do commits ops in order, in as many transactions as necessary.
func (t *target) do(ctx context.Context, ops ...op) error {
	for page := range slices.Chunk(ops, pageKeys) {
		err := inParts(page, func(part []op) error {
			_, err := t.commit(ctx, batch{ops: part})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// markIdle lowers fieldWrittenUntil to the present, so that clients' writes are recognized from now on.
func (t *target) markIdle(ctx context.Context) error {
	if !t.writing.Load() {
		return nil
	}
	_, err := t.commit(ctx, batch{})
	return err
}

// exceedsLimit reports whether a commit needed too much memory or time, and so has changed nothing.
func exceedsLimit(err error) bool {
	return errors.Is(err, client.ErrTooLarge) || errors.Is(err, client.ErrRefused) || errors.Is(err, errTooSlow)
}

// inParts commits items together, or in ever smaller parts if that exceeds a limit.
func inParts[T any](items []T, commit func([]T) error) error {
	if len(items) == 0 {
		return nil
	}
	err := commit(items)
	if len(items) == 1 || !exceedsLimit(err) {
		return err
	}
	half := len(items) / 2
	if err := inParts(items[:half], commit); err != nil {
		return err
	}
	return inParts(items[half:], commit)
}

// commit applies a batch exactly once, as one transaction, and returns the number of keys that it has recorded.
func (t *target) commit(ctx context.Context, b batch) (recorded int, err error) {
	t.turn.Lock()
	defer t.turn.Unlock()
	token := t.newToken()
	result, err := t.send(ctx, b, token)
	if errors.Is(err, errTooSlow) {
		result, err = t.withdraw(ctx, token)
	}
	switch {
	case err != nil:
		return 0, err
	case result.Superseded:
		return 0, errSuperseded
	case result.Lapsed:
		return 0, errLapsed
	}
	t.token = token
	t.writing.Store(b.changesData())
	if result.Error != "" {
		return result.Recorded, cannotApply(b.ops[result.Failed], commandError{result.Error, len(b.ops) - result.Failed})
	}
	return result.Recorded, nil
}

// send repeats a commit until it has the outcome. It gives up with errTooSlow, and an unknown outcome,
// if a large batch keeps timing out although the cluster responds.
func (t *target) send(ctx context.Context, b batch, token string) (outcome, error) {
	var reply json.RawMessage
	var timeouts int
	err := t.retry(ctx, 0, func(c *client.Client) (err error) {
		reply, err = c.Command(ctx, 0, t.encode(b, token))
		timedOut := errors.Is(err, client.ErrTimeout) || errors.Is(err, client.ErrOverloaded) || errors.Is(err, context.DeadlineExceeded)
		if timedOut && len(b.ops) >= largeBatchOps && t.hasOwnState(ctx, int(t.current.Load())) {
			timeouts++
		}
		if timeouts == maxTimeouts {
			return nil
		}
		return err
	})
	switch {
	case err != nil:
		return outcome{}, err
	case timeouts == maxTimeouts:
		return outcome{}, errTooSlow
	}
	result, err := parseOutcome(reply)
	if err != nil {
		return result, fmt.Errorf("decode the reply to a batch: %w", err)
	}
	return result, nil
}

// withdraw returns the outcome of a commit if it has taken effect. Otherwise it ensures that
// the commit never will, and returns errTooSlow.
func (t *target) withdraw(ctx context.Context, token string) (outcome, error) {
	rival := t.newToken()
	result, err := t.send(ctx, batch{}, rival)
	if err != nil {
		return result, err
	}
	if result.Superseded {
		return t.send(ctx, batch{}, token)
	}
	t.token = rival
	return result, errTooSlow
}

func parseOutcome(reply json.RawMessage) (result outcome, err error) {
	var text client.String
	if err := json.Unmarshal(reply, &text); err != nil {
		return result, err
	}
	err = json.Unmarshal([]byte(text), &result)
	return result, err
}

func (t *target) encode(b batch, token string) []string {
	horizon := t.horizon()
	args := []string{
		"EVAL", commitScript, "1", stateKey, t.token, token, b.manifest, strconv.FormatBool(b.guarded),
		itoa(horizon), itoa(heldShift), itoa(heldEnd), strconv.FormatBool(b.changesData()),
	}
	for _, o := range b.ops {
		args = append(args, itoa(o.db), itoa(len(o.args)))
		start := len(args)
		args = append(args, o.args...)
		if o.expiryArg != 0 {
			args[start+o.expiryArg] = itoa(t.storedExpiry(key{o.db, o.args[1]}, o.expires, horizon))
		}
	}
	return args
}
