package formation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

const (
	// observeEvery is the longest time between two looks at the nodes.
	observeEvery = 20 * ms
	// patience is how long the nodes may take to form a cluster or to become ready, after the last event.
	patience = 3 * time.Minute
	// recoverEvery is how often an operator runs `thunderdb recover` while too many stores are lost.
	recoverEvery = 10 * time.Second
)

// world is the machines and the network of one run. Only the test's goroutine uses it.
type world struct {
	t        *testing.T
	plan     *plan
	net      *simnet.Network
	links    *links
	machines []*machine
	census   *census
	client   *client

	began      time.Time
	events     []event // is sorted by time
	lastEvent  time.Time
	goroutines sync.WaitGroup

	resolversRepaired bool
}

// event is something that the world does at a given time.
type event struct {
	at time.Time
	do func()
}

// newWorld returns a world whose nodes have not started. They are killed when the test ends.
func newWorld(t *testing.T, p *plan, seed uint64) *world {
	w := &world{t: t, plan: p, net: simnet.New(seed), began: time.Now()}
	w.net.TransitAll(simnet.Transit{Delay: ms / 2, Jitter: ms / 2})
	w.links = newLinks(w.net, p.datagramLoss)
	w.census = newCensus(w)
	w.client = newClient(w)
	for i, n := range p.nodes {
		w.machines = append(w.machines, &machine{nodePlan: n, w: w, number: i + 1, name: nodeName(i + 1), ip: nodeIP(i+1, 0)})
	}
	t.Cleanup(func() {
		w.net.Trace().Report(t, seed)
		for _, m := range w.machines {
			if m.running != nil {
				m.kill()
			}
		}
		w.goroutines.Wait()
		time.Sleep(time.Minute) // memberlist's Shutdown leaves goroutines that wait for timers.
	})
	return w
}

func (w *world) scheduleStarts() {
	for _, m := range w.machines {
		w.configureResolver(m)
		w.after(m.startsAt, m.start)
	}
}

func (w *world) configureResolver(m *machine) {
	resolver := m.resolver
	if w.resolversRepaired {
		resolver = simnet.Resolver{TTL: resolver.TTL}
	}
	w.net.SetResolver(m.ip.String(), resolver)
}

// repairResolvers ends the faults of the resolvers when that is due. It is not an event, so that the rounds of
// faults do not wait for it.
func (w *world) repairResolvers() {
	if w.resolversRepaired || time.Since(w.began) < resolverFaultsLast {
		return
	}
	w.resolversRepaired = true
	for _, m := range w.machines {
		w.configureResolver(m)
	}
}

// publishRecords makes DNS list each machine that is marked as listed.
func (w *world) publishRecords() {
	var all []netip.Addr
	for _, m := range w.machines {
		if m.listed {
			w.net.SetRecords(m.name, m.ip)
			all = append(all, m.ip)
		} else {
			w.net.SetRecords(m.name)
		}
	}
	w.net.SetRecords(serviceName, all...)
}

// after schedules an event.
func (w *world) after(delay time.Duration, do func()) {
	w.events = append(w.events, event{at: time.Now().Add(delay), do: do})
	slices.SortStableFunc(w.events, func(a, b event) int { return a.at.Compare(b.at) })
}

// step lets some time pass, observes the nodes, and carries out the next event if it is due.
func (w *world) step() {
	wait := observeEvery
	if len(w.events) > 0 {
		wait = min(wait, time.Until(w.events[0].at))
	}
	time.Sleep(wait)
	w.census.observe()
	for _, m := range w.machines {
		m.supervise()
	}
	w.client.keepWriting()
	w.repairResolvers()
	if len(w.events) > 0 && !time.Now().Before(w.events[0].at) {
		due := w.events[0]
		w.events = w.events[1:]
		w.lastEvent = time.Now()
		due.do()
	}
}

// await runs the world until check returns nil.
func (w *world) await(what string, check func() error) {
	w.t.Helper()
	for {
		w.step()
		err := check()
		if err == nil {
			w.event("there is %s", what)
			return
		}
		if len(w.events) == 0 && time.Since(w.lastEvent) > patience {
			w.t.Fatalf("waited in vain for %s: %v", what, err)
		}
	}
}

// settle runs the world until the faults are over, and all nodes are ready members of one cluster. That needs an
// operator only if the cluster has lost more stores than the guarantees allow.
func (w *world) settle() {
	w.t.Helper()
	lastRecovery := time.Now()
	w.await("one ready cluster", func() error {
		if len(w.events) > 0 || slices.ContainsFunc(w.machines, (*machine).stopping) {
			lastRecovery = time.Now()
			return errors.New("the faults are not over")
		}
		if time.Since(lastRecovery) >= recoverEvery {
			lastRecovery = time.Now()
			w.recoverIfNeeded()
		}
		return w.checkReady()
	})
	w.census.noteReady()
}

// checkReady returns nil if all nodes are ready, see each other, and agree on a ring of their current stores.
func (w *world) checkReady() error {
	var agreed *ring.Ring
	for _, m := range w.machines {
		i := m.instance()
		if i == nil {
			return fmt.Errorf("%s does not run", m.name)
		}
		if err := i.Node.Ready(); err != nil {
			return fmt.Errorf("%s is not ready: %w", m.name, err)
		}
		r := i.Node.Ring()
		if i.Node.NextRing() != nil || len(r.Members()) != len(w.machines) || r.IndexOf(m.storage) < 0 {
			return fmt.Errorf("%s has the ring %+v, which is not final", m.name, r.Members())
		}
		if agreed != nil && (r.Cluster() != agreed.Cluster() || r.Version() != agreed.Version()) {
			return fmt.Errorf("%s has ring %d of %s, and another node has ring %d of %s", m.name, r.Version(), r.Cluster(), agreed.Version(), agreed.Cluster())
		}
		agreed = r
		for _, other := range w.machines {
			seen, _ := i.pool.View().Find(other.name)
			if seen.Status != membership.Alive || seen.Storage != other.storage {
				return fmt.Errorf("%s sees %s as %+v", m.name, other.name, seen)
			}
		}
	}
	return nil
}

// recoverIfNeeded follows docs/operate/recover.md for a cluster whose nodes have come back with empty stores.
func (w *world) recoverIfNeeded() {
	m := w.census.survivorOfOutage()
	if m == nil {
		return
	}
	n := m.instance().Node
	w.goroutines.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), recoverEvery/2)
		defer cancel()
		w.event("operator: recover through %s: %v", m.name, n.Recover(ctx, false))
	})
}

// event adds a line to the timeline. It is safe for concurrent use.
func (w *world) event(format string, args ...any) { w.net.Trace().Event(format, args...) }

// logger returns the logger of a process, which falls silent when the process is killed.
func (w *world) logger(alive context.Context, name string) hclog.Logger {
	if !w.net.Trace().Printing() {
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{Name: name, Level: hclog.Info, Output: timelineLog{w.net.Trace(), alive}, DisableTime: true})
}

type timelineLog struct {
	trace *simnet.Trace
	alive context.Context
}

func (l timelineLog) Write(line []byte) (int, error) {
	if l.alive.Err() == nil {
		l.trace.Event("%s", bytes.TrimSpace(line))
	}
	return len(line), nil
}
