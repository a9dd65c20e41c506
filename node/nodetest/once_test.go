package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

var counting = map[string]kv.Func{"add": kv.Add}

func increment(key string) kv.Op {
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: &kv.Change{Func: "add", Args: [][]byte{[]byte("1")}}}
}

func setTo(key, value string) kv.Op {
	return kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte(value)}}
}

func readOf(key string) kv.Op { return kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}} }

// survivors are clients of n1 and n3 that accept no error and no delay of a second.
type survivors struct {
	c      *Cluster
	keys   []string // all owned by n2: a counter, a register, and one for each client
	mu     sync.Mutex
	counts map[string]bool // that the counter has returned
}

func (s *survivors) do(through string, ops ...kv.Op) kv.Entry {
	began := time.Now() // of the simulated clock
	replies := s.c.DoAll(context.Background(), through, ops)
	if took := time.Since(began); took >= time.Second {
		s.c.t.Errorf("%s through %s took %v", ops[0].Verb, through, took)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, r := range replies {
		if r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound) {
			s.c.t.Errorf("%s through %s: %v", ops[i].Verb, through, r.Err)
		} else if count := string(r.Entry.Value); ops[i].Verb == kv.Update {
			if s.counts[count] {
				s.c.t.Errorf("the counter returned %s twice", count)
			}
			s.counts[count] = true
		}
	}
	return replies[len(replies)-1].Entry
}

func (s *survivors) client(id int, dice *rand.Rand) func(context.Context) {
	through, own := []string{"n1", "n3"}[id%2], s.keys[2+id]
	version := s.do(through, setTo(own, "")).Version
	return func(context.Context) {
		switch dice.IntN(5) {
		case 0, 1:
			s.do(through, increment(s.keys[0]), increment(s.keys[0]))
		case 2:
			s.do(through, readOf(s.keys[0]), readOf(s.keys[1]))
		case 3:
			s.do(through, setTo(s.keys[1], fmt.Sprint(id)))
		default: // nobody else writes this key, so the swap must succeed
			swap := setTo(own, version.String())
			swap.If = &kv.Condition{Matches: true, Match: []kv.Version{version}}
			version = s.do(through, swap).Version
		}
	}
}

func TestWritesApplyExactlyOnceWithoutErrors(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(c *Cluster, dice *rand.Rand){
		"none":    func(*Cluster, *rand.Rand) {},
		"kill":    func(c *Cluster, d *rand.Rand) { c.Kill("n2"); c.Pass(within(d, time.Second)); c.Restart("n2") },
		"restart": func(c *Cluster, _ *rand.Rand) { c.Stop("n2"); c.Restart("n2") },
		"pause":   func(c *Cluster, d *rand.Rand) { c.Pause("n2"); c.Pass(within(d, 2*time.Second)); c.Resume("n2") },
		"join":    faults["join and leave"],
	} {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				t.Parallel()
				scenario(t, Options{Functions: counting}, func(t *testing.T, c *Cluster) {
					const clients = 6
					s, all := &survivors{c: c, keys: ownedBy(c, "n2", 2+clients), counts: map[string]bool{}}, c.newClients(nil, 4*time.Millisecond)
					for id := range clients {
						dice := all.dice(id)
						all.start(dice, s.client(id, dice))
					}
					dice := rand.New(rand.NewPCG(c.Seed(), 7))
					for range 2 {
						c.Pass(200*time.Millisecond + within(dice, 200*time.Millisecond))
						fault(c, dice)
						c.AwaitSettled()
					}
					all.stop()
					c.Converge()
					if got, err := c.Get("n2", s.keys[0], "all"); got != strconv.Itoa(len(s.counts)) {
						t.Errorf("the counter is %s (%v) after %d increments", got, err, len(s.counts))
					}
				})
			})
		}
	}
}

// The owner accepts requests but cannot open connections.
func TestOperationsOnAKeyKeepTheirOrderAfterARetry(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Functions: counting}, func(t *testing.T, c *Cluster) {
		c.Pass(10 * time.Second)
		keys := ownedBy(c, "n2", 2)
		c.Network().RefuseDials("n2", "n1")
		c.Network().RefuseDials("n2", "n3")
		replies := c.DoAll(t.Context(), "n1", []kv.Op{increment(keys[0]), setTo(keys[0], "100"), increment(keys[1]), readOf(keys[1])})
		for i, want := range []string{"1", "", "1", "1"} {
			if r := replies[i]; r.Err != nil || string(r.Entry.Value) != want {
				t.Errorf("operation %d: %q, %v, want %q", i, r.Entry.Value, r.Err, want)
			}
		}
		c.Heal()
		c.Converge()
		if got, err := c.Get("n3", keys[0], ""); got != "100" {
			t.Errorf("got %q, %v, want 100", got, err)
		}
	})
}

func TestAPanickingFunctionFailsOnlyItsOperation(t *testing.T) {
	t.Parallel()
	panics := func(*kv.Entry, [][]byte, int64) (*kv.Entry, []byte, error) { panic("bug") }
	scenario(t, Options{Functions: map[string]kv.Func{"add": kv.Add, "panic": panics}}, func(t *testing.T, c *Cluster) {
		ops := []kv.Op{increment("k"), increment("k"), increment("k")}
		ops[1].Change.Func = "panic"
		if r := c.DoAll(t.Context(), "n1", ops); r[1].Err == nil || string(r[2].Entry.Value) != "2" {
			t.Errorf("got %+v", r)
		}
	})
}
