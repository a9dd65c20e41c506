package client_test

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

func TestSilentNodeIsAvoidedUntilItReturns(t *testing.T) {
	t.Parallel()
	for fault, inject := range silences {
		for name, test := range map[string]struct {
			options client.Options
			nodes   string
			limit   time.Duration
		}{
			"defaults":         {client.Options{}, "abc", 2 * time.Second},
			"tiny deadline":    {client.Options{}, "abc", 10 * time.Millisecond},
			"no retries":       {client.Options{Tries: 1, Timeout: time.Second}, "abc", time.Minute},
			"listed owner":     {client.Options{RouteToOwner: true}, "a", 2 * time.Second},
			"discovered owner": {client.Options{RouteToOwner: true}, "b", 2 * time.Second},
		} {
			t.Run(fault+"/"+name, func(t *testing.T) {
				onNetwork(t, func(t *testing.T, n *network) {
					c := n.client(test.options, test.nodes)
					n.write(c, "before", time.Second, time.Second)
					inject(n, "a")
					errs := n.write(c, "during", 30*time.Second, test.limit)
					if len(errs) != 1 || !errors.Is(errs[0], client.ErrUnclear) {
						t.Errorf("want ErrUnclear for the write on the pooled connection, and no other error; got %v", errs)
					}
					n.repair()
					period := 2 * time.Second
					if test.options.RouteToOwner {
						period = 31 * time.Second // the longest pause between loads of the ring
					}
					if errs := n.write(c, "after", period, test.limit); len(errs) > 0 || n.count("a/v1/kv/after") == 0 {
						t.Errorf("a got no write within %v of its return, or writes failed: %v", period, errs)
					}
				})
			})
		}
	}
}

func TestTinyDeadlineDoesNotExcludeAHealthyNode(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		c := n.client(client.Options{}, "ab")
		n.write(c, "slow", time.Millisecond, 10*time.Millisecond)
		n.write(c, "k", time.Second, time.Second)
		if got := n.count("a/v1/kv/k"); got != 5 {
			t.Errorf("after a timeout, a got %d of 10 writes, want half", got)
		}
	})
}

func TestSilentNodeIsTriedIfNoOtherAnswers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		nodes         string
		during, after simnet.Cut // the faults of b
	}{
		"one address":               {"a", simnet.Open, simnet.Open},
		"all silent":                {"ab", simnet.Stall, simnet.Stall},
		"other refuses connections": {"ab", simnet.Open, simnet.Break},
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				c := n.client(client.Options{}, test.nodes)
				n.powerOff("a")
				n.Cut("app", "b", test.during)
				n.write(c, "k", 10*time.Second, time.Second)
				time.Sleep(time.Minute) // The probes end.
				n.repair()
				n.Cut("app", "b", test.after)
				time.Sleep(time.Second)                                   // The client notices that its connections were reset.
				n.Transit("app", "a", simnet.Transit{Delay: time.Second}) // Retries are faster than a probe.
				if _, err := c.Put(t.Context(), "k", nil); err != nil {
					t.Errorf("the first write after the return of a failed: %v", err)
				}
			})
		})
	}
}

func TestOverloadSendsNoWriteToASilentNode(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		c := n.client(client.Options{}, "ab")
		n.Pause("a")
		n.write(c, "k", 15*time.Second, time.Second)
		n.overload("b")
		if _, err := c.Put(t.Context(), "k", nil); !errors.Is(err, client.ErrOverloaded) || errors.Is(err, client.ErrUnclear) {
			t.Errorf("Put = %v, want only ErrOverloaded", err)
		}
	})
}

func TestNodeReturnsIfTheTransportRefusesProbes(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		strict := transport(func(r *http.Request) (*http.Response, error) {
			if r.Header.Get("Authorization") == "" {
				return nil, errors.New("no credentials")
			}
			return n.transport.RoundTrip(r)
		})
		c := n.client(client.Options{Token: "secret", HTTP: &http.Client{Transport: strict}}, "ab")
		n.write(c, "slow", time.Second, time.Second)
		n.write(c, "k", time.Second, time.Second)
		if n.count("a/v1/kv/k") == 0 {
			t.Error("a is still avoided after one slow request")
		}
	})
}

func TestCloseEndsProbesAndLeavesTheClientUsable(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		var inFlight atomic.Int32
		counting := transport(func(r *http.Request) (*http.Response, error) {
			inFlight.Add(1)
			defer inFlight.Add(-1)
			return n.transport.RoundTrip(r)
		})
		c := n.client(client.Options{HTTP: &http.Client{Transport: counting}}, "ab")
		n.Pause("a")
		n.write(c, "k", 3*time.Second, time.Second)
		synctest.Wait()
		if got := inFlight.Load(); got != 1 {
			t.Fatalf("%d probes are running, want 1", got)
		}
		began := time.Now()
		c.Close()
		if got := inFlight.Load(); got > 0 || time.Since(began) > 0 {
			t.Errorf("Close took %v and left %d probes running", time.Since(began), got)
		}
		n.repair()
		if errs := n.write(c, "after", 2*time.Second, time.Second); len(errs) > 0 || n.count("a/v1/kv/after") == 0 {
			t.Errorf("after Close, a got no write, or writes failed: %v", errs)
		}
	})
}

func TestFirstWritePassesGatewaysThatDropPings(t *testing.T) {
	t.Parallel()
	for name, drop := range map[string]http.HandlerFunc{
		"closed":     func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"unanswered": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				n.livez = drop
				err := requestKinds["put of the CLI"](n.within(15*time.Second), n.client(client.Options{}, "ab"))
				if writes := n.count("a/v1/kv/k") + n.count("b/v1/kv/k"); err != nil || writes != 1 {
					t.Errorf("the write arrived %d times, with the error %v", writes, err)
				}
				if n.count("a/livez") == 0 {
					t.Error("no ping was dropped")
				}
			})
		})
	}
}

func TestFirstWriteAvoidsAProxyThatClosesItsConnections(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		listener, err := n.Host("proxy").Listen(80)
		if err != nil {
			t.Fatal(err)
		}
		proxy := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })}
		go proxy.Serve(listener)
		defer proxy.Close()
		c := newClient(t, client.Options{HTTP: &http.Client{Transport: n.transport}}, "proxy", "b")
		if err := requestKinds["put of the CLI"](t.Context(), c); err != nil || n.count("b/v1/kv/k") != 1 {
			t.Errorf("the write failed although b is healthy: %v", err)
		}
	})
}
