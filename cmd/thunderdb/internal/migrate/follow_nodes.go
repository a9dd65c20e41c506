package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// outageLimit is how long a request to the target is retried.
const outageLimit = 5 * time.Minute

var (
	errTargetDown = errors.New("the cluster stayed unavailable")
	retryPauses   = sleep.Backoff{First: 50 * time.Millisecond, Max: time.Second}
)

// Connect returns a client for a database of the target. member is a node's advertised HTTP address, or
// empty for the addresses that the user has given.
type Connect func(member string, db int) (*client.Client, error)

// nodes sends requests to one node of the target, and changes to another if that fails. It is safe for concurrent use.
type nodes struct {
	connect Connect
	say     func(format string, args ...any)
	owner   string       // This process's commit tokens start with it.
	members []string     // The first is empty.
	current atomic.Int64 // This is the index of the member in use.

	mu      sync.Mutex // guards clients
	clients map[endpoint]*client.Client
}

type endpoint struct {
	member string
	db     int
}

// discover learns the members. It does not retry, so that a wrong address or token is reported at once.
func (n *nodes) discover(ctx context.Context) error {
	n.clients = map[endpoint]*client.Client{}
	n.members = []string{""}
	c, err := n.client(0, 0)
	if err != nil {
		return err
	}
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	for _, m := range cluster.Members {
		n.members = append(n.members, m.HTTP)
	}
	return nil
}

func (n *nodes) client(member, db int) (*client.Client, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e := endpoint{n.members[member], db}
	if n.clients[e] == nil {
		c, err := n.connect(e.member, db)
		if err != nil {
			return nil, err
		}
		n.clients[e] = c
	}
	return n.clients[e], nil
}

func (n *nodes) close() {
	for _, c := range n.clients {
		c.Close()
	}
}

// retry calls request, which must be idempotent, until it succeeds or fails permanently.
func (n *nodes) retry(ctx context.Context, db int, request func(*client.Client) error) error {
	var firstFailure time.Time
	for attempt := range retryPauses.Attempts(ctx) {
		member := int(n.current.Load())
		c, err := n.client(member, db)
		if err != nil {
			return err
		}
		err = request(c)
		switch {
		case err == nil || !temporary(err):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case attempt == 0:
			firstFailure = time.Now()
			n.say("retrying a request to the cluster: %v", err)
		case time.Since(firstFailure) > outageLimit:
			return fmt.Errorf("%w for %v: %w", errTargetDown, outageLimit, err)
		}
		n.leave(ctx, member)
	}
	return context.Cause(ctx)
}

func temporary(err error) bool {
	problem, answered := errors.AsType[*client.Problem](err)
	return !answered || problem.Retryable || slices.Contains([]int{
		http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}, problem.Status)
}

// leave changes to the next member that has this process's state, or else back to the user's addresses.
// Seen from behind a tunnel or NAT, an advertised address may belong to another cluster.
func (n *nodes) leave(ctx context.Context, failed int) {
	next := failed + 1
	for next < len(n.members) && !n.hasOwnState(ctx, next) {
		next++
	}
	n.current.CompareAndSwap(int64(failed), int64(next%len(n.members)))
}

func (n *nodes) hasOwnState(ctx context.Context, member int) bool {
	c, err := n.client(member, 0)
	if err != nil {
		return false
	}
	s, err := readState(ctx, c)
	return err == nil && strings.HasPrefix(s[fieldToken], n.owner)
}

// read runs a command that changes nothing, and decodes its reply into result.
func (n *nodes) read(ctx context.Context, o op, result any) error {
	var reply json.RawMessage
	err := n.retry(ctx, 0, func(c *client.Client) (err error) {
		reply, err = c.Command(ctx, o.db, o.args)
		return err
	})
	if err != nil {
		return err
	}
	return json.Unmarshal(reply, result)
}

// list visits the pages of keys of a database.
func (n *nodes) list(ctx context.Context, db int, visit func([]client.KeyInfo) error) error {
	for page := new(client.KeyPage); !page.Complete; {
		cursor := page.Cursor
		err := n.retry(ctx, db, func(c *client.Client) (err error) {
			page, err = c.KeyPage(ctx, "", cursor, pageKeys)
			return err
		})
		if err != nil {
			return err
		}
		if err := visit(page.Keys); err != nil {
			return err
		}
	}
	return nil
}
