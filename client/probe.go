package client

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

const (
	// pingTimeout limits a request for /livez.
	pingTimeout = 10 * time.Second
	// greetTimeout limits the pings before a first write, for as long as no node has answered.
	greetTimeout = 4 * maxPatience
)

// ping requests /livez without the token, and returns the response's headers whatever its status.
func (c *Client) ping(ctx context.Context, n *endpoint, plan failover) (http.Header, *failure) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(pingTimeout))
	defer cancel()
	var header http.Header
	r := &request{method: http.MethodGet, path: "/livez", anonymous: true, failover: plan}
	r.inspect = func(h http.Header) { header = h }
	if f := c.try(ctx, n, r, func(*http.Response) error { return nil }); f != nil && !f.rejected {
		return nil, f
	}
	return header, nil
}

// checkFirstContact keeps a first write from a silent node, if it could go elsewhere; see [nodehttp.WithPingFirst]. It
// returns a failure if the write should go to another of the client's addresses.
func (c *Client) checkFirstContact(ctx context.Context, n *endpoint, r *request) *failure {
	if !r.write || n.hasAnswered() || !nodehttp.PingsFirst(ctx) {
		return nil
	}
	switch {
	case len(r.failover.nodes) > 1:
		return c.greet(ctx, n, r.failover)
	case c.hasSeveralNodes(ctx, n):
		c.greetName(ctx, n)
	}
	return nil
}

// hasSeveralNodes reports whether n is a name, and requests can move between its addresses.
func (c *Client) hasSeveralNodes(ctx context.Context, n *endpoint) bool {
	return c.names != nil && c.names.HasSeveralNodes(ctx, n.url)
}

// greetName sends a cheap read, after which the dialer skips the name's first address if that is silent. Unlike a ping,
// the read passes a gateway that admits only /v1/.
func (c *Client) greetName(ctx context.Context, n *endpoint) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(greetTimeout))
	defer cancel()
	c.try(ctx, n, &request{method: http.MethodGet, path: "/v1/whoami"}, func(*http.Response) error { return nil }) // The write reports any failure.
}

// greet pings n before its first write, and returns a failure if the write should go to another node. Gateways may drop
// pings and still pass the write, so a missing answer counts only if another node answers.
func (c *Client) greet(ctx context.Context, n *endpoint, plan failover) *failure {
	if slices.ContainsFunc(plan.nodes, (*endpoint).hasAnswered) {
		_, f := c.ping(ctx, n, plan)
		return f
	}
	greeting, cancel := context.WithTimeout(ctx, timelimit.Of(greetTimeout))
	defer cancel()
	_, f := c.ping(greeting, n, plan)
	if f == nil || beforeSending(f.err) || c.anotherAnswers(ctx, n, plan.nodes) || ctx.Err() != nil {
		return f
	}
	return nil
}

// anotherAnswers reports whether any of the nodes has answered. If none has yet, it pings all except n at once.
func (c *Client) anotherAnswers(ctx context.Context, n *endpoint, nodes []*endpoint) bool {
	if slices.ContainsFunc(nodes, (*endpoint).hasAnswered) {
		return true
	}
	ctx, stop := context.WithTimeout(ctx, timelimit.Of(greetTimeout))
	defer stop()
	var pings sync.WaitGroup
	for _, other := range nodes {
		if other == n {
			continue
		}
		pings.Go(func() {
			if _, f := c.ping(ctx, other, failover{}); f == nil {
				stop()
			}
		})
	}
	pings.Wait()
	return slices.ContainsFunc(nodes, (*endpoint).hasAnswered)
}

// probeResult describes a probe that was answered.
type probeResult struct {
	ended time.Time
	took  time.Duration
}

// prober pings nodes in the background. Only requests start probes, so an idle client needs no goroutines.
// It is safe for concurrent use.
type prober struct {
	c *Client

	mu      sync.Mutex           // guards running
	running map[*endpoint]func() // Each function cancels a probe and waits for it.
}

// nextAvailable returns the first node from index start that is responsive and has not failed recently, or nil.
// An unresponsive node gets a probe in place of its turn.
func (p *prober) nextAvailable(nodes []*endpoint, start int, now time.Time) *endpoint {
	for i := range nodes {
		n := nodes[(start+i)%len(nodes)]
		if n.avoidUntil.Load() > now.UnixNano() {
			continue
		}
		if n.state.Load() == responsive {
			return n
		}
		p.start(n)
	}
	return nil
}

// suspect makes requests avoid n until it answers, and probes it.
func (p *prober) suspect(n *endpoint) {
	n.state.CompareAndSwap(responsive, suspected)
	p.start(n)
}

// start probes n, unless a probe of it is running.
func (p *prober) start(n *endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running[n] != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var probing sync.WaitGroup
	p.running[n] = func() {
		cancel()
		probing.Wait()
	}
	probing.Go(func() {
		defer cancel()
		p.probe(ctx, n)
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.running, n)
	})
}

func (p *prober) probe(ctx context.Context, n *endpoint) {
	began := time.Now()
	wait := new(poolWait)
	if p.c.mayQueue {
		ctx = wait.trace(ctx)
		n.probeWait.Store(wait)
	}
	_, f := p.c.ping(ctx, n, failover{})
	if f == nil {
		n.lastProbe.Store(&probeResult{ended: time.Now(), took: time.Since(began)})
		return
	}
	if errors.Is(f.err, context.DeadlineExceeded) && wait.lastedUntil(time.Now()) {
		return // The probe has never left the pool, so it says nothing about the node.
	}
	switch {
	case !errors.As(f.err, new(net.Error)):
		// A custom transport may refuse every probe, so leave the decision to requests.
		n.state.Store(responsive)
	case n.state.Load() != responsive:
		n.state.CompareAndSwap(suspected, silent)
		n.recordFailure(time.Now(), f)
	}
}

// stop cancels the running probes and waits for them. Later requests can start new ones.
func (p *prober) stop() {
	p.mu.Lock()
	running := maps.Clone(p.running)
	p.mu.Unlock()
	for _, stop := range running {
		stop()
	}
}
