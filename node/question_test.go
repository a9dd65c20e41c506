package node

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node/peer"
)

const doubleQuestion peer.Question[int, int] = "double"

// registerDouble makes a node answer with twice the argument, and refuse zero.
func registerDouble(n *Node) {
	doubleQuestion.Register(n.Answers(), func(_ context.Context, in int) (int, error) {
		if in == 0 {
			return 0, errors.New("zero is refused")
		}
		return 2 * in, nil
	})
}

// newAskingCluster starts n1 and n2 in a synctest bubble, and returns an asker of n1.
func newAskingCluster(t *testing.T) (*cluster, Asker[int, int]) {
	t.Helper()
	c := newSimulated(t, 1)
	c.prepare = registerDouble
	c.start("n1")
	c.start("n2")
	c.awaitRing(2)
	return c, Asker[int, int]{From: c.node("n1"), Question: doubleQuestion}
}

// addSilent adds a node that gossip reports as up, but that accepts no connection.
func (c *cluster) addSilent(name string, supported feature.Level) {
	l, _, err := c.listen(name)
	if err != nil {
		c.t.Fatal(err)
	}
	s := &spot{c: c, up: true}
	c.mu.Lock()
	s.facts.Cluster = c.spots["n1"].facts.Cluster
	s.facts.Peer = l.Addr().String()
	s.facts.Levels.Supported = supported
	c.spots[name] = s
	c.mu.Unlock()
	c.t.Cleanup(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.spots, name)
	})
	c.changed()
	synctest.Wait()
}

// waitsForSilent reports whether ask waits for the node "silent" for more than a second.
func waitsForSilent(t *testing.T, ask func(ctx context.Context, member string) error) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if ask(ctx, "silent") == nil {
		t.Error("the silent node answered")
	}
	return ctx.Err() != nil
}

func TestQuestionCarriesAnswersAndErrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, asker := newAskingCluster(t)
		if out, err := asker.Ask(t.Context(), "n2", 21); err != nil || out != 42 {
			t.Errorf("got %v, %v, want 42", out, err)
		}
		if out, err := asker.Ask(t.Context(), "n2", 0); out != 0 || err == nil {
			t.Errorf("a refused question returned %v, %v", out, err)
		}
		for request, want := range map[string]string{`[`: "decode double", `"text"`: "decode double", `null`: "zero is refused"} {
			_, err := c.node("n2").answers["double"](t.Context(), json.RawMessage(request))
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", request, err, want)
			}
		}
	})
}

func TestAskerListsOtherNodesThatAreUpAndNotRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, asker := newAskingCluster(t)
		c.addSilent("silent", feature.Supported)
		c.addSilent("too-old", feature.Floor-1)
		check := func(want ...string) {
			t.Helper()
			if got := asker.Members(); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		check("n2", "silent")
		c.kill("n2")
		synctest.Wait()
		check("silent")
	})
}

func TestAskerGivesUpOnASilentNodeOnlyWithWhileResponsive(t *testing.T) {
	t.Parallel()
	for _, whileResponsive := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, asker := newAskingCluster(t)
			asker.WhileResponsive = whileResponsive
			c.addSilent("silent", feature.Supported)
			waited := waitsForSilent(t, func(ctx context.Context, member string) error {
				_, err := asker.Ask(ctx, member, 0)
				return err
			})
			if waited == whileResponsive {
				t.Errorf("with WhileResponsive %t: waited %t", whileResponsive, waited)
			}
		})
	}
}
