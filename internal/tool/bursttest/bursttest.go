// Package bursttest sends a cluster three times the writes that it can serve, and checks what its clients and its
// operator see. It runs against real processes, and on a simulated clock.
package bursttest

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	calibration        = 4 * time.Second
	calibrationClients = 24
	burstLength        = 10 * time.Second
	recovery           = 5 * time.Second
	// These loads are multiples of the capacity.
	burstLoad, normalLoad = 3, 0.4
	attempts              = 4
	// patience is the timeout of the clients that simply wait.
	patience = 2 * time.Minute
)

// Dial connects to a node. Nodes are numbered from 0.
type Dial func(node int, timeout time.Duration) (net.Conn, error)

// Cluster is the cluster under test.
type Cluster struct {
	Nodes       int
	Redis, HTTP Dial
	// OtherHost is like HTTP, from a host that takes no part in the burst.
	OtherHost Dial
	// Token authenticates HTTP requests, unless it is empty. Connections from Redis must need none.
	Token string
	// Takeovers returns how often any node has become an executor.
	Takeovers func() int64
}

// Burst describes the clients. Each of their attempts has its own connection and keys.
type Burst struct {
	// Keys is the number of keys in an MSET. With 1 the command is SET, and with 0 it is a PUT over HTTP.
	Keys int
	// Through lists the nodes that get the requests.
	Through []int
	// Timeout is how long a client waits before it disconnects and tries again.
	Timeout time.Duration
	// ExceedsListener is set if the clients connect faster than a node can accept. Health checks are then guaranteed
	// only on established connections.
	ExceedsListener bool
}

// Result has the figures that depend on the machine's speed or on the scenario. The caller checks them.
type Result struct {
	// Capacity is in requests per second, and Goodput is the share of it that succeeded during the burst.
	Capacity, Goodput float64
	// Refused counts the attempts that were refused.
	Refused int
	// LateFailures counts the attempts that failed although their request began 5 s or more after the burst.
	LateFailures int64
}

// trial is one call of Run.
type trial struct {
	Cluster
	Burst
	t        *testing.T
	operator []*http.Client // by node
	clients  sync.WaitGroup
	lastID   atomic.Int64

	mu       sync.Mutex // It guards outcomes.
	outcomes map[outcome][]int64
}

// Run fails the test unless all of this holds:
//
//   - Status reports the overload and no other fault, and is OK before and afterwards. All nodes stay ready.
//   - No node is found slow, and no executor moves.
//   - Acknowledged writes are stored, and refused ones are not.
//   - Patient clients, a long pipeline and writes before an immediate close succeed during the burst.
func Run(t *testing.T, c Cluster, b Burst) Result {
	t.Helper()
	r := &trial{Cluster: c, Burst: b, t: t, outcomes: map[outcome][]int64{}}
	result := Result{Capacity: r.calibrate()}
	r.connectOperator()
	if r.overloaded() {
		t.Errorf("%d clients that wait for their replies count as overload", calibrationClients)
	}
	takeovers := r.Takeovers()

	var failures, lateFailures atomic.Int64
	r.clients.Go(r.watch)
	r.startBystanders()
	before := len(r.idsOf(acknowledged))
	r.offer(burstLoad*result.Capacity, burstLength, &failures)
	result.Goodput = float64(len(r.idsOf(acknowledged))-before) / burstLength.Seconds() / result.Capacity
	r.offer(normalLoad*result.Capacity, recovery, &failures)
	r.offer(normalLoad*result.Capacity, recovery, &lateFailures)
	r.clients.Wait()

	r.awaitOK()
	if now := r.Takeovers(); now != takeovers {
		t.Errorf("executors have moved %d times", now-takeovers)
	}
	r.checkStored(acknowledged, true)
	r.checkStored(unread, true)
	r.checkStored(refused, false)
	result.Refused = len(r.idsOf(refused))
	result.LateFailures = lateFailures.Load()
	t.Logf("%+v; %d earlier attempts failed", result, failures.Load())
	return result
}

// calibrate returns the requests per second of clients that wait for each reply.
func (r *trial) calibrate() float64 {
	// Any kind of write may need the executor later.
	if _, err := exchange(r.Redis, 0, "MSETNX first 1 second 2\r\n", 1, patience); err != nil {
		r.t.Fatalf("start the executor: %v", err)
	}
	began := time.Now()
	for range calibrationClients {
		r.clients.Go(func() {
			for time.Since(began) < calibration {
				if got := r.write(patience); got != acknowledged {
					r.t.Errorf("before the burst, a write was %s", got)
					return
				}
			}
		})
	}
	r.clients.Wait()
	return float64(len(r.idsOf(acknowledged))) / time.Since(began).Seconds()
}

// offer starts requests at a fixed rate, and counts their failed attempts.
func (r *trial) offer(rate float64, d time.Duration, failures *atomic.Int64) {
	began := time.Now()
	count := time.Duration(rate * d.Seconds())
	for i := range count {
		r.clients.Go(func() {
			for range attempts {
				if r.write(r.Timeout) == acknowledged {
					return
				}
				failures.Add(1)
			}
		})
		time.Sleep(time.Until(began.Add(d * (i + 1) / count)))
	}
}

// startBystanders starts the clients that must see no error, at several points of the burst.
func (r *trial) startBystanders() {
	for delay := 2 * time.Second; delay < burstLength; delay += 3 * time.Second {
		for _, run := range []func() error{r.writePatiently, r.writePipeline, r.writeAndClose} {
			r.clients.Go(func() {
				time.Sleep(delay)
				if err := run(); err != nil {
					r.t.Errorf("%v into the burst: %v", delay, err)
				}
			})
		}
	}
}
