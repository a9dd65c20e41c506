package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	api "github.com/thunderdb/thunderdb/client"
)

// httpLoad uses the Go client with its default retries. Its registers must be linearizable, and its counter must count
// each addition once. The client may call a write's outcome unknown, but a write that it reports as failed must
// have no effect.
type httpLoad struct {
	*search
	history History
	// transport keeps connections open between requests, also those to nodes that are about to fail.
	transport *http.Transport

	mu         sync.Mutex     // guards what follows
	operations int            // on the registers so far
	sums       map[int64]bool // the results of the acknowledged additions
	unclear    int64          // additions whose outcome is unknown
}

const (
	httpCounter = "http/counter"
	// httpKeys registers are in use at a time. They are replaced after httpOperations, which keeps their histories short.
	httpKeys       = 2
	httpOperations = 48
)

func (s *search) startHTTP() workload {
	l := &httpLoad{search: s, sums: map[int64]bool{}, transport: &http.Transport{DialContext: s.dialHTTP}}
	cs := s.newClients(nil, s.plan.pace/2)
	for id := range 4 {
		user := &httpUser{load: l, id: id, seen: map[string]*api.Item{}}
		cs.repeat(id, user.step)
	}
	check := func(t *testing.T) { checkHistory(t, &l.history, registers) }
	return workload{clients: cs, verify: l.verify, check: check}
}

// client returns a client of some nodes, which tries them in order.
func (l *httpLoad) client(nodes ...string) *api.Client {
	client, err := api.Options{HTTP: &http.Client{Transport: l.transport}, Timeout: 2 * l.opts.Timeout}.New(nodes...)
	if err != nil {
		panic(err) // The names of nodes are valid addresses.
	}
	return client
}

func (c *txnCluster) dialHTTP(_ context.Context, network, addr string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	p := c.process(name)
	conn := p.http.connect()
	if conn == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	open, closeConn := context.WithCancel(p.life.clients)
	context.AfterFunc(open, func() { conn.Close() })
	return &httpConn{Conn: conn, process: p, open: open, close: closeConn}, nil
}

// httpConn is a client's connection. It carries nothing while its process is paused, and breaks when that is killed.
type httpConn struct {
	net.Conn
	process *process
	open    context.Context
	close   context.CancelFunc
}

func (c *httpConn) awaitRunning() error {
	if c.process.c.net.awaitRunning(c.open, c.process.life.name) != nil || c.open.Err() != nil {
		return syscall.ECONNRESET
	}
	return nil
}

func (c *httpConn) Write(b []byte) (int, error) {
	if err := c.awaitRunning(); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

func (c *httpConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if lost := c.awaitRunning(); lost != nil {
		return 0, lost
	}
	return n, err
}

func (c *httpConn) Close() error {
	c.close()
	return nil
}

// expectOutcome fails the test if a node has answered with an error that no fault explains.
func (l *httpLoad) expectOutcome(request string, err error) {
	if _, answered := errors.AsType[*api.Problem](err); !answered {
		return
	}
	expected := []error{api.ErrNotFound, api.ErrPrecondition, api.ErrConflict, api.ErrOverloaded, api.ErrUnavailable, api.ErrTimeout}
	if l.mayFill {
		expected = append(expected, api.ErrFull)
	}
	if !slices.ContainsFunc(expected, func(cause error) bool { return errors.Is(err, cause) }) {
		l.t.Errorf("%s: %v", request, err)
	}
}

// nextKey returns one of the registers that are in use.
func (l *httpLoad) nextKey(dice *rand.Rand) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.operations++
	return fmt.Sprintf("http/%d-%d", l.operations/httpOperations, dice.IntN(httpKeys))
}

// httpUser is one client of an httpLoad.
type httpUser struct {
	load   *httpLoad
	id     int
	writes int
	seen   map[string]*api.Item // what it has last read of each key; nil if the key was missing
}

func (u *httpUser) step(dice *rand.Rand, through string) {
	l := u.load
	// The second node is for retries.
	client := l.client(through, oneOf(dice, append(l.Live(), through)...))
	ctx := l.t.Context()
	key := l.nextKey(dice)
	u.writes++
	value := register{exists: true, value: fmt.Sprintf("%d-%d ", u.id, u.writes)}

	switch oneOf(dice, "get", "get", "get", "get", "put", "put", "swap", "swap", "add", "add", "delete") {
	case "get":
		_ = u.read(client, key) // Faults make some reads fail.
	case "put":
		u.write(input{key: key, do: setting, new: value}, func() error {
			_, err := client.Put(ctx, key, []byte(value.value))
			return err
		})
	case "swap":
		in := input{key: key, do: swapping, new: value}
		condition := api.IfNoneMatch("*")
		if old := u.seen[key]; old != nil {
			in.old = register{exists: true, value: string(old.Value)}
			condition = api.IfMatch(old.ETag)
		}
		u.write(in, func() error {
			_, err := client.Put(ctx, key, []byte(value.value), condition)
			return err
		})
	case "add":
		l.add(client)
	case "delete":
		u.write(input{key: key, do: setting}, func() error { return client.Delete(ctx, key) })
	}
}

// read adds a GET to the history, unless it fails.
func (u *httpUser) read(client *api.Client, key string) error {
	l := u.load
	began := l.history.begin()
	start := time.Now()
	item, err := client.Get(l.t.Context(), key)
	var out output
	if err == nil {
		out.held = register{exists: true, value: string(item.Value)}
	}
	l.event("HTTP client %d, after %v: read %s: %s, %v", u.id, time.Since(start), key, out.held, err)
	l.expectOutcome("a read", err)
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		return err
	}
	u.seen[key] = item
	l.history.end(u.id, input{key: key, do: reading}, began, out)
	return nil
}

// write adds a write to the history, unless the client says that it had no effect.
func (u *httpUser) write(in input, send func() error) {
	l := u.load
	began := l.history.begin()
	start := time.Now()
	err := send()
	out := output{swapped: err == nil, unknown: errors.Is(err, api.ErrUnclear)}
	l.event("HTTP client %d, after %v: %s: %s, %v", u.id, time.Since(start), in.key, text(in, out), err)
	l.expectOutcome("a write", err)
	if err == nil || out.unknown || errors.Is(err, api.ErrPrecondition) {
		l.history.end(u.id, in, began, out)
	}
}

// add increments the counter.
func (l *httpLoad) add(client *api.Client) {
	sum, err := client.Add(l.t.Context(), httpCounter, 1)
	l.event("HTTP client: add to %s: %d, %v", httpCounter, sum, err)
	l.expectOutcome("an addition", err)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case errors.Is(err, api.ErrUnclear):
		l.unclear++
	case err != nil:
	case l.sums[sum]:
		l.t.Errorf("two additions to %s have returned %d", httpCounter, sum)
	default:
		l.sums[sum] = true
	}
}

// verify reads every register, writes once more, and checks the counter.
func (l *httpLoad) verify() {
	client := l.client(oneOf(l.operator.dice, l.Live()...))
	reader := &httpUser{load: l, seen: map[string]*api.Item{}}
	for _, ops := range byKey(l.history.ops) {
		key := ops[0].Input.(input).key
		if l.mayHaveLost(key) {
			l.checkRegisterRemains(key, ops)
		} else {
			must(l.t, reader.read(client, key))
		}
	}

	_, err := client.Put(l.t.Context(), "http/last", []byte("value"))
	must(l.t, err)

	count, err := client.Add(l.t.Context(), httpCounter, 1)
	must(l.t, err)
	acknowledged := int64(len(l.sums)) + 1
	least := acknowledged
	if l.mayHaveLost(httpCounter) {
		least = 1
	}
	if count < least || count > acknowledged+l.unclear {
		l.t.Errorf("%s is %d after %d acknowledged additions and %d with an unknown outcome", httpCounter, count, acknowledged, l.unclear)
	}
	for sum := range l.sums {
		if sum >= count && !l.mayHaveLost(httpCounter) {
			l.t.Errorf("the last addition to %s has returned %d, but an earlier one %d", httpCounter, count, sum)
		}
	}
}
