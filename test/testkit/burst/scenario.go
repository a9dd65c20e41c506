package burst

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The code in scenario*.go sends a cluster three times the writes that it can serve, and checks what its clients and its
// operator see. It runs against real processes, and on a simulated clock.

const (
	// calibration is long enough that the write-backs which transactions leave for later do not inflate the capacity.
	calibration        = 16 * time.Second
	calibrationClients = 24
	burstLength        = Seconds * time.Second
	recoverySeconds    = 5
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

// Scenario describes the clients. Each of their attempts has its own connection and keys.
type Scenario struct {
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

// Outcome has the figures that depend on the machine's speed or on the scenario. The caller checks them.
type Outcome struct {
	// Capacity is in requests per second, and Goodput is the share of it that succeeded during the burst.
	Capacity, Goodput float64
	// Refused counts the attempts that were refused.
	Refused int
	// LateFailures counts the attempts that failed although their request began 5 s or more after the burst.
	LateFailures int
}

// trial is one call of Run.
type trial struct {
	Cluster
	Scenario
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
func Run(t *testing.T, c Cluster, b Scenario) Outcome {
	t.Helper()
	r := &trial{Cluster: c, Scenario: b, t: t, outcomes: map[outcome][]int64{}}
	writers := Clients{Attempt: r.write, Timeout: b.Timeout}
	result := Outcome{Capacity: r.calibrate(writers)}
	r.connectOperator()
	if r.overloaded() {
		t.Errorf("%d clients that wait for their replies count as overload", calibrationClients)
	}
	takeovers := r.Takeovers()

	r.clients.Go(r.watch)
	r.startBystanders()
	generator := NewGenerator(writers)
	generator.Offer(t.Context(), PeakLoad*result.Capacity, Seconds)
	generator.Offer(t.Context(), NormalLoad*result.Capacity, 2*recoverySeconds)
	seconds := generator.Wait().Seconds
	r.clients.Wait()

	r.awaitOK()
	if now := r.Takeovers(); now != takeovers {
		t.Errorf("executors have moved %d times", now-takeovers)
	}
	r.checkStored(acknowledged, true)
	r.checkStored(unread, true)
	r.checkStored(refused, false)
	result.Refused = len(r.idsOf(refused))
	result.Goodput = float64(Sum(seconds[:Seconds]).Completed) / Seconds / result.Capacity
	result.LateFailures = Sum(seconds[Seconds+recoverySeconds:]).FailedAttempts
	t.Logf("%+v; %d attempts failed in all", result, Sum(seconds).FailedAttempts)
	return result
}

// calibrate returns the requests per second of clients that wait for each reply.
func (r *trial) calibrate(writers Clients) float64 {
	// Any kind of write may need the executor later.
	if _, err := exchange(r.Redis, 0, "MSETNX first 1 second 2\r\n", 1, patience); err != nil {
		r.t.Fatalf("start the executor: %v", err)
	}
	rate, err := writers.ClosedLoop(r.t.Context(), calibrationClients, calibration, patience)
	if err != nil {
		r.t.Errorf("before the burst: %v", err)
	}
	return rate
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
