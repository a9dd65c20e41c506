package client_test

import (
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// cappedClient returns a client of a, b and c with at most conns connections to each. wrapped hides the transport's type.
func (n *network) cappedClient(conns int, wrapped bool) *client.Client {
	n.transport.MaxConnsPerHost = conns
	options := client.Options{HTTP: &http.Client{Transport: n.transport}}
	if wrapped {
		options.HTTP.Transport = transport(n.transport.RoundTrip)
	}
	return n.client(options, "abc")
}

func TestReadsThatFillThePoolStayOnTheirHealthyNode(t *testing.T) {
	t.Parallel()
	for name, wrapped := range map[string]bool{"standard transport": false, "wrapped transport": true} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				const reads = 10
				c := n.cappedClient(4, wrapped)
				ctx := n.within(slowRequest + time.Second/2)
				var readers sync.WaitGroup
				for range reads {
					readers.Go(func() {
						if _, err := c.Get(ctx, "slow"); err != nil {
							t.Errorf("a read at a healthy node failed: %v", err)
						}
					})
				}
				readers.Wait()
				if got := n.count("a/v1/kv/slow") + n.count("b/v1/kv/slow") + n.count("c/v1/kv/slow"); got != reads {
					t.Errorf("the nodes got %d requests for %d reads", got, reads)
				}
			})
		})
	}
}

func TestCappedPoolStillLeavesASilentNode(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fault string
		conns int
	}{
		"frozen, with room for the probe": {"frozen", 2},
		"off, with room for the probe":    {"off", 2},
		"off, with a full pool":           {"off", 1},
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				silences[test.fault](n, "a")
				if _, err := n.cappedClient(test.conns, false).Get(n.within(2*time.Second), "k"); err != nil {
					t.Errorf("the read failed although b and c are healthy: %v", err)
				}
			})
		})
	}
}

func TestImportThatFillsThePoolOutlastsAPauseOfItsInput(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		input, feed := io.Pipe()
		go func() {
			io.WriteString(feed, "k v\n")
			time.Sleep(10 * time.Minute) // This is simulated time.
			feed.Close()
		}()
		if _, err := n.cappedClient(1, false).Import(t.Context(), client.Text, input, nil); err != nil {
			t.Errorf("the import at a healthy node failed: %v", err)
		}
	})
}
