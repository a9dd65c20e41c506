package client_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// silences are the faults that give a client no error.
var silences = map[string]func(*network, string){"off": (*network).powerOff, "frozen": (*network).Pause}

// requestKinds has a request for each way in which the client chooses a node.
var requestKinds = map[string]func(context.Context, *client.Client) error{
	"get": func(ctx context.Context, c *client.Client) error {
		_, err := c.Get(ctx, "k")
		return err
	},
	"put of the CLI": func(ctx context.Context, c *client.Client) error {
		_, err := c.Put(nodehttp.WithPingFirst(ctx), "k", nil)
		return err
	},
	"import": func(ctx context.Context, c *client.Client) error {
		_, err := c.Import(ctx, client.Text, strings.NewReader("k v\n"), nil)
		return err
	},
	"export": func(ctx context.Context, c *client.Client) error { return c.ExportTo(ctx, "", io.Discard) },
	"ready":  func(ctx context.Context, c *client.Client) error { return c.Ready(ctx) },
	"watch": func(ctx context.Context, c *client.Client) error {
		for _, err := range c.Watch(ctx, client.WatchOptions{}) {
			return err
		}
		return io.EOF
	},
}

func TestFirstRequestLeavesASilentNodeInTime(t *testing.T) {
	t.Parallel()
	for fault, inject := range silences {
		for kind, send := range requestKinds {
			t.Run(fault+"/"+kind, func(t *testing.T) {
				onNetwork(t, func(t *testing.T, n *network) {
					inject(n, "a")
					if err := send(n.within(2*time.Second), n.client(client.Options{}, "abc")); err != nil {
						t.Errorf("the request failed although b and c are healthy: %v", err)
					}
				})
			})
		}
	}
}

func TestUnsentWritePassesTwoLostMachinesAndIsAppliedOnce(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.powerOff("a")
		n.powerOff("b")
		if _, err := n.client(client.Options{}, "abc").Put(n.within(200*time.Millisecond), "k", nil); err != nil {
			t.Errorf("the write failed although c is healthy: %v", err)
		}
		n.repair()
		time.Sleep(time.Minute)
		if late := n.count("a/v1/kv/k") + n.count("b/v1/kv/k"); late > 0 {
			t.Errorf("%d abandoned writes arrived after the nodes had returned", late)
		}
	})
}

func TestSentWriteWaitsForItsNode(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.Pause("a")
		time.AfterFunc(8*time.Second, n.repair)
		if _, err := n.client(client.Options{}, "ab").Put(t.Context(), "k", nil); err != nil {
			t.Errorf("the write failed although its node resumed in time: %v", err)
		}
		if n.count("b/v1/kv/k") > 0 {
			t.Error("the write was repeated at b")
		}
	})
}

func TestSlowRequestStaysOnItsHealthyNode(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		c := n.client(client.Options{}, "ab")
		done := make(chan error, 1)
		go func() {
			_, err := c.Get(t.Context(), "slow")
			done <- err
		}()
		time.Sleep(slowRequest / 2)
		n.write(c, "k", time.Second, time.Second)
		if got := n.count("a/v1/kv/k"); got != 5 {
			t.Errorf("during its slow request, a got %d of 10 writes, want half", got)
		}
		if err := <-done; err != nil || n.count("b/v1/kv/slow") > 0 {
			t.Errorf("the slow read failed or was repeated at b: %v", err)
		}
	})
}

func TestSlowLinkKeepsTheWholeTimeLimit(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.TransitAll(simnet.Transit{Delay: 1400 * time.Millisecond})
		n.Transit("app", "b", simnet.Transit{Delay: 300 * time.Millisecond})
		n.Transit("b", "app", simnet.Transit{Delay: 300 * time.Millisecond})
		c := n.client(client.Options{}, "ab")
		for i := range 30 { // Other requests show that b is alive.
			time.AfterFunc(time.Duration(6+i)*100*time.Millisecond, func() { c.Get(t.Context(), "other") })
		}
		_, err := c.Get(n.within(6*time.Second), "k")
		if err != nil || n.count("b/v1/kv/k") > 0 {
			t.Errorf("the read failed or moved to another slow link: %v", err)
		}
	})
}

func TestRequestReturnsToASlowNodeIfTheOtherRejectsIt(t *testing.T) {
	t.Parallel()
	for kind, tries := range map[string]int{"get": 2, "export": 4, "ready": 4} {
		t.Run(kind, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				n.overload("b")
				n.Pause("a")
				time.AfterFunc(5*time.Second, n.repair)
				if err := requestKinds[kind](t.Context(), n.client(client.Options{Tries: tries}, "ab")); err != nil {
					t.Errorf("the request failed although a resumed in time: %v", err)
				}
			})
		})
	}
}

func TestWatchResumesElsewhereWhenItsNodeGoesSilent(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		const healthy = 31 * time.Second
		time.AfterFunc(healthy, func() {
			if probes := n.count("a/livez"); probes > 0 {
				t.Errorf("a healthy watch caused %d probes", probes)
			}
			n.powerOff("a")
		})
		for event, err := range n.client(client.Options{Tries: 1}, "ab").Watch(n.within(healthy+7*time.Second), client.WatchOptions{}) {
			if err != nil {
				t.Fatalf("the watch did not resume at b within 7 s: %v", err)
			}
			if event.Cursor == "ab" {
				return
			}
		}
	})
}

func TestImportOutlastsAPauseButNotTheLossOfItsNode(t *testing.T) {
	t.Parallel()
	for pause, want := range map[time.Duration]error{4 * time.Minute: nil, 6 * time.Minute: client.ErrUnclear} {
		t.Run(pause.String(), func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				input, feed := io.Pipe()
				go func() {
					io.WriteString(feed, "k v\n")
					n.Pause("a")
					feed.Close()
				}()
				defer time.AfterFunc(pause, n.repair).Stop()
				if _, err := n.client(client.Options{}, "ab").Import(t.Context(), client.Text, input, nil); !errors.Is(err, want) {
					t.Errorf("Import = %v, want %v", err, want)
				}
				if n.count("b/v1/bulk") > 0 {
					t.Error("the import was repeated at b")
				}
			})
		})
	}
}
