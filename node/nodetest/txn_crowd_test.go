package nodetest

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// The connection holds memory while it waits for more, and others may be waiting for what it holds.
func TestPipelineWaitsInVainForMemoryOnlyOnce(t *testing.T) {
	t.Parallel()
	for name, exhaust := range map[string]func(*process) (release func()){
		"work memory": func(p *process) func() { return p.pool.Force(p.pool.Stats().Size).Release },
		"request memory": func(p *process) func() {
			bytes := p.requests.Size() - 100<<10
			p.requests.TryAcquire(bytes)
			return func() { p.requests.Release(bytes) }
		},
	} {
		txnRounds(t, name, Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
			conn := c.dial("n1")
			defer conn.close()
			conn.pipeline(append([]string{"WATCH"}, numberedKeys(200)...))
			release := exhaust(c.process("n1"))
			defer release()
			watch := append([]string{"WATCH"}, slices.Repeat([]string{strings.Repeat("k", 1000)}, 200)...)
			began := time.Now()
			for _, got := range conn.pipeline(slices.Repeat([][]string{watch}, 20)...) {
				if !hasCode(got, "OOM") {
					t.Errorf("got %.100q", got)
				}
			}
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("the pipeline took %v of simulated time", took)
			}
		})
	}
}

// Small requests and replies do not count as progress, but a client has stalled only once a reply has waited for it.
func TestClientOfSmallRequestsIsNotCutAsStalled(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		conn, waiting := c.dial("n1"), c.dial("n1")
		defer conn.close()
		c.Pass(5 * time.Second)
		requests := c.process("n1").requests
		requests.TryAcquire(requests.Size())
		defer requests.Release(requests.Size())
		defer waiting.close()
		c.start(func() string { return waiting.pipeline([]string{"ECHO", strings.Repeat("v", 1<<20)})[0] })
		conn.conn.Write([]byte("PING\r\n"))
		c.Pass(time.Second)
		if got, err := conn.read(); got != "PONG" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

var twoClients = Options{Nodes: []string{"n1"}, redisConnections: 2}

// At the connection limit, a client whose command has run for long is not idle.
func TestConnectionLimitLetsALongCommandFinish(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", twoClients, func(t *testing.T, c *txnCluster) {
		worker, producer := c.dial("n1"), c.dial("n1")
		defer worker.close()
		defer producer.close()
		worker.conn.Write([]byte("BLPOP queue 0\r\n"))
		c.Pass(3 * time.Second)
		producer.pipeline([]string{"RPUSH", "queue", "job"})
		c.Pass(100 * time.Millisecond) // the reply is being sent
		c.expect("PONG", "n1", "PING")
		if got, err := worker.read(); got != "[queue job]" {
			t.Errorf("the worker got %q, %v", got, err)
		}
	})
}

// The server is at work for the newer client, and waits for the older one.
func TestConnectionLimitClosesTheNewestEvenIfItIsBusy(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", twoClients, func(t *testing.T, c *txnCluster) {
		established := c.dial("n1")
		defer established.close()
		established.pipeline([]string{"MSETNX", "a", "1", "b", "2"})
		c.stall.Store(int64(time.Second))
		busy := c.start(func() string { return c.do("n1", "RENAME", "a", "c") })
		c.Pass(100 * time.Millisecond)
		c.expect("PONG", "n1", "PING")
		if got := established.pipeline([]string{"PING"})[0] + " " + <-busy; got != "PONG OK" {
			t.Errorf("got %s", got)
		}
	})
}
