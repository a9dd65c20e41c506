package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// ringBackoff is the pause between two loads of the ring. It grows while some member cannot be reached.
var ringBackoff = sleep.Backoff{First: 250 * time.Millisecond, Max: 30 * time.Second}

const (
	verifyTimeout = 3 * time.Second // for a member to answer at its advertised address
	maxVerifying  = 16              // members that are checked concurrently
)

// routes is an immutable copy of the ring, with the members that the client can reach.
type routes struct {
	ring    *Ring
	loaded  time.Time
	members []*endpoint // indexed like ring.Members; nil if not verified
	nodes   []*endpoint // the verified members, and the client's own addresses
}

// owner returns the name of a key's owner, and its endpoint or nil.
func (t *routes) owner(key string) (string, *endpoint) {
	at := t.ring.Table[xxhash.Sum64String(key)%uint64(len(t.ring.Table))][0]
	return t.ring.Members[at].Name, t.members[at]
}

// router implements [Options.RouteToOwner]. It loads the ring in the background, so that no
// request waits for the ring or for an address that only works inside the cluster.
type router struct {
	c       *Client
	current atomic.Pointer[routes] // nil until the first load
	due     atomic.Int64           // the earliest next load, in Unix nanoseconds

	mu     sync.Mutex
	cancel context.CancelFunc // ends the running load; nil if there is none
	done   chan struct{}      // closed when that load has ended
	pauses int                // It counts the pauses since a load last reached all members.
}

// send sends a request on one key to its owner first, and then to any node.
func (o *router) send(ctx context.Context, r *request, use func(*http.Response) error) error {
	t := o.current.Load()
	if t == nil {
		o.reload()
		return o.c.sendTo(ctx, o.c.nodes, r, use)
	}
	routed := *r
	confirmed := false
	var name string
	name, routed.first = t.owner(r.key)
	routed.inspect = func(h http.Header) {
		owner := h.Get(headerOwner) // missing if the request was rejected before routing
		confirmed = h.Get("ThunderDB-Node") == name && (owner == name || owner == "")
	}
	err := o.c.sendTo(ctx, t.nodes, &routed, use)
	if !confirmed {
		o.reload()
	}
	return err
}

// reload starts to load the ring, unless a load is running or has just ended.
func (o *router) reload() {
	if time.Now().UnixNano() < o.due.Load() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cancel != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), ringBackoff.Max)
	done := make(chan struct{})
	o.cancel = cancel
	o.done = done
	go func() {
		defer close(done)
		defer cancel()
		t := o.load(ctx)
		o.mu.Lock()
		defer o.mu.Unlock()
		if t != nil {
			o.current.Store(t)
		}
		if t != nil && !slices.Contains(t.members, nil) {
			o.pauses = 0
		}
		o.due.Store(time.Now().Add(ringBackoff.Delay(o.pauses)).UnixNano())
		o.pauses++
		o.cancel = nil
	}()
}

// stop ends the running load, if any, and waits for it.
func (o *router) stop() {
	o.mu.Lock()
	cancel := o.cancel
	done := o.done
	o.mu.Unlock()
	if cancel != nil {
		cancel()
		<-done
	}
}

// load fetches the ring and verifies its members' addresses. It returns nil if that fails.
func (o *router) load(ctx context.Context) *routes {
	old := o.current.Load()
	sources := o.c.nodes
	if old != nil {
		sources = old.nodes
	}
	t := &routes{ring: new(Ring), loaded: time.Now(), nodes: slices.Clone(o.c.nodes)}
	r := &request{method: http.MethodGet, path: "/v1/ring"}
	err := o.c.sendTo(ctx, sources, r, func(resp *http.Response) error { return decodeRing(resp, t.ring) })
	if err != nil {
		return nil
	}
	t.members = make([]*endpoint, len(t.ring.Members))
	var verifying errgroup.Group
	verifying.SetLimit(maxVerifying)
	for i, m := range t.ring.Members {
		t.members[i] = old.healthy(t.ring.Cluster, m)
		if t.members[i] == nil {
			verifying.Go(func() error {
				t.members[i] = o.verify(ctx, t.ring.Cluster, m)
				return nil
			})
		}
	}
	_ = verifying.Wait() // no error is returned above
	for _, n := range t.members {
		if n != nil && !slices.Contains(t.nodes, n) {
			t.nodes = append(t.nodes, n)
		}
	}
	return t
}

// healthy returns the endpoint of a member if it is verified and has not failed since, or else nil.
func (t *routes) healthy(cluster string, m RingMember) *endpoint {
	if t == nil || t.ring.Cluster != cluster {
		return nil
	}
	at := slices.Index(t.ring.Members, m)
	if at < 0 || t.members[at] == nil || t.members[at].avoidUntil.Load() > t.loaded.UnixNano() {
		return nil
	}
	return t.members[at]
}

// verify returns the endpoint at a member's advertised address, or nil unless that member answers
// there. Seen from the client, the address can belong to another cluster, or to an unrelated service,
// which must not get the token.
func (o *router) verify(ctx context.Context, cluster string, m RingMember) *endpoint {
	useTLS := slices.ContainsFunc(o.c.nodes, func(n *endpoint) bool { return n.scheme == "https" })
	n, err := parseAddr(m.HTTP, useTLS)
	if err != nil {
		return nil
	}
	if at := slices.IndexFunc(o.c.nodes, func(own *endpoint) bool { return own.String() == n.String() }); at >= 0 {
		n = o.c.nodes[at]
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(verifyTimeout))
	defer cancel()
	if header, _ := o.c.ping(ctx, n, failover{}); header.Get("ThunderDB-Node") != m.Name {
		return nil
	}
	var theirs Ring
	f := o.c.try(ctx, n, &request{method: http.MethodGet, path: "/v1/ring"}, func(resp *http.Response) error { return decodeRing(resp, &theirs) })
	if f != nil || theirs.Cluster != cluster {
		return nil
	}
	return n
}

var errBadRing = errors.New("the ring has a partition without an owner")

// decodeRing reads a ring, and checks that every key has an owner in it.
func decodeRing(resp *http.Response, ring *Ring) error {
	*ring = Ring{}
	if err := json.NewDecoder(resp.Body).Decode(ring); err != nil {
		return err
	}
	ownerless := func(replicas []int) bool {
		return len(replicas) == 0 || replicas[0] < 0 || replicas[0] >= len(ring.Members)
	}
	if len(ring.Table) == 0 || slices.ContainsFunc(ring.Table, ownerless) {
		return errBadRing
	}
	return nil
}
