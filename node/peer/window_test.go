package peer

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
)

const windowTestTrip = 8 * time.Millisecond

// distantPeer is a client whose peer answers each frame after windowTestTrip.
type distantPeer struct {
	*Client
	t          *testing.T
	stopServer func()
	// beforeExtraDial, if set, runs before every dial but the first, and can fail it.
	beforeExtraDial func(context.Context) error
	// onServe, if set, runs before the peer serves a call.
	onServe func(*Call)

	mu    sync.Mutex // It guards conns.
	conns []net.Conn
}

// withDistantPeer runs a test on the fake clock.
func withDistantPeer(t *testing.T, server *Directory, test func(*testing.T, *distantPeer)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := newPipes()
		p := &distantPeer{t: t}
		p.stopServer = serveOn(t, network, ServerConfig{Directory: server}, &fakeNode{serve: func(_ context.Context, call *Call) {
			if p.onServe != nil {
				p.onServe(call)
			}
			time.Sleep(windowTestTrip)
		}}, nil)
		t.Cleanup(p.stopServer)
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			if p.beforeExtraDial != nil && len(p.dialed()) > 0 {
				if err := p.beforeExtraDial(ctx); err != nil {
					return nil, err
				}
			}
			conn, err := network.dial(ctx, addr)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.conns = append(p.conns, conn)
			return conn, err
		}
		p.Client = dialled(t, ClientConfig{Dial: dial, FrameBytes: 16 << 10}, "server:1")
		p.setDistance(windowTestTrip)
		test(t, p)
		synctest.Wait()
		for _, l := range p.lanes.all() {
			l.mu.Lock()
			if l.bytes != 0 || l.asked.Load() != 0 {
				t.Errorf("lane %d still counts %d bytes", l.id, l.bytes)
			}
			l.mu.Unlock()
		}
	})
}

func fullNode() *Directory { return NewDirectory(ClientConfig{}, nil, nil) }

func (p *distantPeer) dialed() []net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.conns)
}

func (p *distantPeer) setDistance(d time.Duration) {
	for range 3 {
		p.distance.Sample(time.Now(), d)
	}
}

func (p *distantPeer) setPeers(count int) {
	links := map[string]*distance.Link{}
	for i := range count {
		links[strconv.Itoa(i)] = new(distance.Link)
	}
	p.cfg.distances.SetLinks(links)
}

// load starts 16 calls in each of 20 round trips. It returns their mean latency in round trips, and how many failed.
func (p *distantPeer) load(lane Lane) (latency float64, failures int) {
	const calls = 16 * 20
	var callers sync.WaitGroup
	var total, failed atomic.Int64
	for range calls {
		callers.Go(func() {
			began := time.Now()
			if p.Do(p.t.Context(), callOf(lane, put("k", ""))) != nil {
				failed.Add(1)
			}
			total.Add(int64(time.Since(began)))
		})
		time.Sleep(windowTestTrip / 16)
	}
	callers.Wait()
	synctest.Wait()
	return float64(total.Load()) / float64(calls*windowTestTrip), int(failed.Load())
}

// expect runs a load, which must succeed within a mean latency and leave a number of extra connections.
func (p *distantPeer) expect(lane Lane, maxLatency float64, extraConns int) {
	p.t.Helper()
	latency, failures := p.load(lane)
	if got := int(p.extraConns.Load()); failures > 0 || latency > maxLatency || got != extraConns {
		p.t.Errorf("lane %d: %d failures, %.2f round trips, %d extra connections; want 0, at most %.2f, %d",
			lane, failures, latency, got, maxLatency, extraConns)
	}
}

// The mean latencies, in round trips, with a full window and with one frame in flight.
const (
	overlapped = 1.15
	serial     = 1.55
)

func TestExtraConnectionsOpenUnderLoadAndCloseWhenIdle(t *testing.T) {
	withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
		p.expect(ReplicaWrites, overlapped, windowFrames-1)
		time.Sleep(maxIdle + time.Second)
		if open := p.extraConns.Load(); open != 0 {
			t.Errorf("%d idle connections are open", open)
		}
		p.expect(ReplicaWrites, overlapped, windowFrames-1)
	})
}

func TestOrderedLanesGetNoExtraConnections(t *testing.T) {
	withDistantPeer(t, fullNode(), func(_ *testing.T, p *distantPeer) {
		p.expect(Messages, serial, 0)
		p.expect(Transactions, serial, 0)
	})
}

func TestServerWithoutADirectoryGetsNoExtraConnections(t *testing.T) {
	withDistantPeer(t, nil, func(_ *testing.T, p *distantPeer) { p.expect(Writes, serial, 0) })
}

func TestNodeWithFewFileDescriptorsGetsNoExtraConnections(t *testing.T) {
	server := fullNode()
	server.cfg.distances = distance.NewTable(1024)
	withDistantPeer(t, server, func(_ *testing.T, p *distantPeer) { p.expect(Writes, serial, 0) })
}

func TestBusyPeerKeepsOneFrameInFlight(t *testing.T) {
	withDistantPeer(t, fullNode(), func(_ *testing.T, p *distantPeer) {
		p.setDistance(distance.Distant / 2)
		p.expect(ReplicaWrites, serial, 0)
		p.distance = distance.Link{}
		p.setDistance(windowTestTrip / 8)
		p.expect(ReplicaWrites, serial, 0)
	})
}

func TestExtraConnectionsShrinkAsTheClusterGrows(t *testing.T) {
	withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
		p.expect(Writes, overlapped, windowFrames-1)
		const peers = 99
		p.setPeers(peers)
		for _, lane := range []Lane{Writes, Reads, ReplicaReads, ReplicaWrites} {
			_, failures := p.load(lane)
			if open := p.extraConns.Load(); failures > 0 || open*peers > distance.ExtraConns {
				t.Errorf("lane %d: %d failures, and %d extra connections for each of %d peers", lane, failures, open, peers)
			}
		}
	})
}

func TestRefusedExtraConnectionFailsNoCall(t *testing.T) {
	withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
		var attempts atomic.Int32
		p.beforeExtraDial = func(context.Context) error {
			attempts.Add(1)
			return errors.New("too many open files")
		}
		p.expect(Writes, serial, 0)
		if attempts.Load() != 1 || p.failed.Load() != 0 {
			t.Errorf("%d attempts, want 1; the peer counts as failed: %t", attempts.Load(), p.failed.Load() != 0)
		}
	})
}

func TestHangingExtraConnectionDelaysNoCall(t *testing.T) {
	withDistantPeer(t, fullNode(), func(_ *testing.T, p *distantPeer) {
		p.beforeExtraDial = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		p.expect(Writes, serial, windowFrames-1)
	})
}

func TestBrokenConnectionSparesTheOtherFrames(t *testing.T) {
	for name, at := range map[string]int{"main": 0, "extra": 1} {
		t.Run(name, func(t *testing.T) {
			withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
				time.AfterFunc(windowTestTrip*31/3, func() { p.dialed()[at].Close() })
				if _, failures := p.load(Writes); failures == 0 || failures > 8 {
					t.Errorf("%d calls failed, want about those of one frame", failures)
				}
				time.Sleep(windowPause)
				p.expect(Writes, overlapped, windowFrames-1)
			})
		})
	}
}

func TestShutdownCompletesCallsOnAllConnections(t *testing.T) {
	for name, stop := range map[string]func(*distantPeer){
		"client": func(p *distantPeer) { p.Close() },
		"server": func(p *distantPeer) { p.stopServer() },
	} {
		t.Run(name, func(t *testing.T) {
			withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
				time.AfterFunc(10*windowTestTrip, func() { stop(p) })
				if latency, _ := p.load(Writes); latency > overlapped || p.extraConns.Load() != 0 {
					t.Errorf("calls took %.2f round trips, and %d connections remain", latency, p.extraConns.Load())
				}
			})
		})
	}
}

func TestCallOfSeveralFramesStaysInOrder(t *testing.T) {
	withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
		var next atomic.Int32
		p.onServe = func(call *Call) {
			for _, op := range call.Ops {
				if len(op.Value) > 0 && string(op.Key) != strconv.Itoa(int(next.Add(1))) {
					t.Errorf("operation %s is served in place %d", op.Key, next.Load())
				}
			}
		}
		var ops []kv.Op
		for i := range 6 {
			ops = append(ops, put(strconv.Itoa(i+1), string(make([]byte, 9<<10))))
		}
		var others sync.WaitGroup
		others.Go(func() { p.load(Writes) })
		time.Sleep(5 * windowTestTrip)
		if err := p.Do(t.Context(), callOf(Writes, ops...)); err != nil || int(next.Load()) != len(ops) {
			t.Errorf("%d operations were served, and Do = %v; want %d, nil", next.Load(), err, len(ops))
		}
		others.Wait()
	})
}

func TestExtraConnectionsDoNotHideASilentMainConnection(t *testing.T) {
	withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
		release := make(chan struct{})
		p.onServe = func(call *Call) {
			if string(call.Ops[0].Key) == "stuck" {
				<-release
			}
		}
		began := time.Now()
		rest, _ := p.DoWithin(t.Context(), callOf(Writes, put("stuck", "")), windowTestTrip)
		p.load(Writes)
		if silent := p.Silent(time.Now()); silent != time.Since(began) {
			t.Errorf("Silent is %v, want %v", silent, time.Since(began))
		}
		close(release)
		if err := rest(); err != nil {
			t.Error(err)
		}
	})
}

func TestCallBehindACancelledOneUsesTheIdleMainConnection(t *testing.T) {
	withDistantPeer(t, fullNode(), func(t *testing.T, p *distantPeer) {
		const queueBytes = 4 << 10
		p.cfg.QueueBytes = queueBytes
		p.onServe = func(call *Call) {
			if string(call.Ops[0].Key) == "on an extra connection" {
				time.Sleep(20 * windowTestTrip)
			}
		}
		var callers sync.WaitGroup
		defer callers.Wait()
		start := func(ctx context.Context, op kv.Op) {
			callers.Go(func() { _ = p.Do(ctx, callOf(Writes, op)) })
			synctest.Wait()
		}
		start(t.Context(), put("on the main connection", ""))
		start(t.Context(), put("on an extra connection", ""))
		brief, cancel := context.WithTimeout(t.Context(), 2*windowTestTrip)
		defer cancel()
		start(brief, put("too large for the queue", string(make([]byte, queueBytes))))

		began := time.Now()
		if err := p.Do(t.Context(), callOf(Writes, put("k", ""))); err != nil || time.Since(began) > 3*windowTestTrip {
			t.Errorf("Do took %v with error %v, want success within 3 round trips", time.Since(began), err)
		}
	})
}

func TestFullFramesOfWritesOverlapOnManyCPUs(t *testing.T) {
	const fullOps = 4
	for name, test := range map[string]struct {
		lane             Lane
		batches, fullOps int
		wantsExtra       bool
	}{
		"writes":          {Writes, 2, fullOps, true},
		"replica writes":  {ReplicaWrites, 2, fullOps, true},
		"few CPUs":        {ReplicaWrites, 1, fullOps, false},
		"no full frame":   {ReplicaWrites, 2, 100, false},
		"reads":           {ReplicaReads, 2, fullOps, false},
		"an ordered lane": {Transactions, 2, fullOps, false},
	} {
		t.Run(name, func(t *testing.T) {
			withDistantPeer(t, fullNode(), func(_ *testing.T, p *distantPeer) {
				p.distance.Bound(time.Now(), time.Microsecond) // The peer is near, and its CPU takes the time.
				p.cfg.distances.Parallelism = distance.Parallelism{Batches: test.batches, FullOps: test.fullOps}
				if test.wantsExtra {
					p.expect(test.lane, (overlapped+serial)/2, test.batches-1)
				} else {
					p.expect(test.lane, serial, 0)
				}
			})
		})
	}
}
