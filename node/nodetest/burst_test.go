package nodetest

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/burst"
)

func TestClusterServesThroughABurst(t *testing.T) {
	t.Parallel()
	all := []int{0, 1, 2}
	for name, test := range map[string]struct {
		burst.Scenario
		refusals bool
	}{
		"SET":                 {Scenario: burst.Scenario{Keys: 1, Through: all, Timeout: 3 * time.Second}},
		"MSET at one node":    {Scenario: burst.Scenario{Keys: 2, Through: all[1:2], Timeout: 3 * time.Second}},
		"PUT":                 {Scenario: burst.Scenario{Through: all, Timeout: 3 * time.Second}},
		"PUT without timeout": {Scenario: burst.Scenario{Through: all, Timeout: time.Minute}, refusals: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			needSlowStores(t)
			Bubble(t, func(t *testing.T) {
				got := burst.Run(t, newPacedCluster(t, 8*time.Millisecond/time.Duration(max(1, test.Keys))).ports, test.Scenario)
				if got.Goodput < 0.7 {
					t.Errorf("%.2f of the capacity succeeded during the burst", got.Goodput)
				}
				if test.refusals && got.Refused == 0 {
					t.Error("no request was refused")
				}
			})
		})
	}
}

// pacedCluster is a cluster on pacedStores.
type pacedCluster struct {
	*txnCluster
	ports  burst.Cluster
	stores []*pacedStore
}

// stallWrites makes all stores hold their writes for some time from now.
func (c *pacedCluster) stallWrites(length time.Duration) {
	for _, s := range c.stores {
		s.queue.Lock()
		s.busyUntil = time.Now().Add(length)
		s.queue.Unlock()
	}
}

// newPacedCluster starts three nodes whose stores take perEntry for each entry that they write.
func newPacedCluster(t *testing.T, perEntry time.Duration) *pacedCluster {
	t.Helper()
	c := new(pacedCluster)
	c.txnCluster = newCheckedCluster(t, Options{Timeout: skew.Timeout, Partitions: 16, Transit: &Transit{Delay: 200 * time.Microsecond}})
	c.realSizes = true
	c.wrapStore = func(s *store) kv.Store {
		paced := &pacedStore{store: s, perEntry: perEntry}
		c.stores = append(c.stores, paced)
		return paced
	}
	for _, name := range three {
		c.Start(name)
	}
	c.AwaitSettled()
	c.Pass(10 * time.Second) // The owners come to trust their own replicas.
	dialHTTP := func(node int, _ time.Duration) (net.Conn, error) {
		return c.process(three[node]).http.connectAsSocket()
	}
	c.ports = burst.Cluster{
		Nodes: len(three),
		Redis: func(node int, _ time.Duration) (net.Conn, error) {
			return c.process(three[node]).redis.connectAsSocket()
		},
		HTTP:      dialHTTP,
		OtherHost: dialHTTP,
		Takeovers: c.takeovers,
	}
	return c
}

// pacedStore writes one entry at a time. It gives a cluster a capacity, although computing takes no simulated time.
type pacedStore struct {
	*store
	perEntry time.Duration

	queue     sync.Mutex // It guards busyUntil.
	busyUntil time.Time
}

func (s *pacedStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	s.queue.Lock()
	wait := max(0, time.Until(s.busyUntil)) + time.Duration(len(entries))*s.perEntry
	s.busyUntil = time.Now().Add(wait)
	s.queue.Unlock()
	time.Sleep(wait)
	return s.store.Apply(ctx, entries, done)
}

// connectAsSocket returns a connection for one request. As with TCP, the server can see without reading that the client has left.
func (p *clientPort) connectAsSocket() (net.Conn, error) {
	here, there := net.Pipe()
	server := &serverSocket{Conn: there, opened: time.Now()}
	select {
	case p.clients <- server:
		return clientSocket{Conn: here, server: server}, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}

type serverSocket struct {
	net.Conn
	opened time.Time
	hungUp atomic.Pointer[time.Time]
}

func (s *serverSocket) SocketState() socket.State {
	at := s.hungUp.Load()
	return socket.State{Waited: time.Since(s.opened), HungUp: at != nil, ClosedAtOnce: at != nil && at.Equal(s.opened)}
}

type clientSocket struct {
	net.Conn
	server *serverSocket
}

func (c clientSocket) Close() error {
	c.server.hungUp.CompareAndSwap(nil, new(time.Now()))
	return c.Conn.Close()
}
