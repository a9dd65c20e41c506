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
)

// double is a question whose answer is twice its argument. It refuses zero.
var double = Question[int, int]{Name: "double", Serve: func(_ context.Context, in *int) (*int, error) {
	if *in == 0 {
		return nil, errors.New("zero is refused")
	}
	out := 2 * *in
	return &out, nil
}}

// newAskingCluster starts n1 and n2 in a synctest bubble, and calls prepare for each before it runs.
func newAskingCluster(t *testing.T, prepare func(*Node)) *cluster {
	t.Helper()
	c := newSimulated(t, 1)
	c.prepare = prepare
	c.start("n1")
	c.start("n2")
	c.awaitRing(2)
	return c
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
		askers := map[string]Asker[int, int]{}
		c := newAskingCluster(t, func(n *Node) { askers[n.Name()] = double.Register(n) })
		in := 21
		if out, err := askers["n1"].Ask(t.Context(), "n2", &in); err != nil || *out != 42 {
			t.Errorf("got %v, %v, want 42", out, err)
		}
		if out, err := askers["n1"].Ask(t.Context(), "n2", new(int)); out != nil || err == nil {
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
		askers := map[string]Asker[int, int]{}
		c := newAskingCluster(t, func(n *Node) { askers[n.Name()] = double.Register(n) })
		c.addSilent("silent", feature.Supported)
		c.addSilent("too-old", feature.Floor-1)
		check := func(want ...string) {
			t.Helper()
			if got := askers["n1"].Members(); !slices.Equal(got, want) {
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
			q := double
			q.WhileResponsive = whileResponsive
			askers := map[string]Asker[int, int]{}
			c := newAskingCluster(t, func(n *Node) { askers[n.Name()] = q.Register(n) })
			c.addSilent("silent", feature.Supported)
			waited := waitsForSilent(t, func(ctx context.Context, member string) error {
				_, err := askers["n1"].Ask(ctx, member, new(int))
				return err
			})
			if waited == whileResponsive {
				t.Errorf("with WhileResponsive %t: waited %t", whileResponsive, waited)
			}
		})
	}
}
