package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// asking sets an Identify function that answers for the given nodes, by peer address.
func asking(nodes map[string]*testNode) func(*Config) {
	return func(c *Config) {
		c.Identify = func(_ context.Context, addr string) (string, uint64, error) {
			n, ok := nodes[addr]
			if !ok {
				return "", 0, errors.New("connection refused")
			}
			return n.cfg.Name, n.cfg.Facts.Boot, nil
		}
	}
}

// A recreated container does this.
func TestNodeRejoinsUnderItsNameAtANewAddress(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		// memberlist does not forget the old one before the test ends.
		unforgotten := func(c *Config) { c.Timing.Dead = 2 * patience }
		a := lab.start(t, "a", edits(member, unforgotten))
		b := lab.start(t, "b", edits(member, unforgotten, seeds(a.Addr())))
		c := lab.start(t, "c", edits(member, unforgotten, seeds(a.Addr())))
		seeAll(t, a, b, c)
		was := b.Addr()
		b.kill()
		// It starts while the others still consider the old one up.
		b = lab.start(t, "b", edits(member, unforgotten, seeds(a.Addr()), asking(nil)))
		seeAll(t, a, b, c)
		if b.Addr() == was {
			t.Fatal("the restarted node has its old address, but the test needs a new one")
		}
		until(t, "b to join", b.Joined)
	})
}

// A node whose name is taken exits before it joins, and reports the other's address. The original is not disturbed.
func TestDuplicateNameIsRefused(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		a := lab.start(t, "a", member)
		b := lab.start(t, "b", edits(member, seeds(a.Addr())))
		seeAll(t, a, b)
		twin := lab.start(t, "b", edits(seeds(a.Addr()), asking(map[string]*testNode{"b:7947": b})))
		err := twin.finish(t)
		if !errors.Is(err, ErrDuplicateName) {
			t.Fatalf("Run of the twin: %v, want ErrDuplicateName", err)
		}
		for _, want := range []string{`"b"`, twin.Addr(), b.Addr(), "b:7947"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("error %q does not name %s", err, want)
			}
		}
		if twin.Joined() || len(twin.View().Nodes()) > 1 {
			t.Errorf("the twin sees %s; want it not joined, and seeing no other node", twin.View())
		}
		// Updates from b still reach a.
		if err := b.Update(func(f *NodeMeta) { f.Zone = "east" }); err != nil {
			t.Fatal(err)
		}
		a.wait(t, "b to be in zone east", func(v *View) bool {
			n, _ := v.Find("b")
			if n.Status != Alive || n.Gossip != b.Addr() || n.Boot != b.cfg.Facts.Boot {
				t.Errorf("a sees b as %+v, want it alive with its original address and boot ID", n)
			}
			return n.Zone == "east"
		})
	})
}

func TestNonMemberExitsWhenItLaterMeetsAMemberWithItsName(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		peers := make(map[string]*testNode)
		a := lab.start(t, "a", edits(member))
		b := lab.start(t, "b", edits(member, seeds(a.Addr())))
		seeAll(t, a, b)
		peers["b:7947"] = b
		addr := lab.freeAddr(t, "127.0.0.1")
		lab.move(addr, 1)
		twin := lab.start(t, "b", edits(at(addr), founder, seeds(a.Addr()), asking(peers)))
		until(t, "the twin to begin alone", twin.Joined)
		lab.move(addr, 0)
		if err := twin.finish(t); !errors.Is(err, ErrDuplicateName) {
			t.Fatalf("Run of the twin: %v, want ErrDuplicateName", err)
		}
		seeAll(t, a, b)
	})
}

// Both it and its replacement are members. The replacement keeps running.
func TestReplacedNodeExitsWhenItComesBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		peers := make(map[string]*testNode)
		a := lab.start(t, "a", member)
		b := lab.start(t, "b", edits(member, seeds(a.Addr())))
		was := lab.start(t, "c", edits(member, seeds(a.Addr()), asking(peers)))
		seeAll(t, a, b, was)
		until(t, "c to join", was.Joined)
		lab.move(was.Addr(), 1)
		a.sees(t, "c", Down)
		b.sees(t, "c", Down)
		is := lab.start(t, "c", edits(member, seeds(a.Addr(), was.Addr()), asking(peers), func(c *Config) {
			c.Facts.Peer = "c2:7947"
		}))
		seeAll(t, a, b, is)
		until(t, "the replacement to join", is.Joined)
		peers["c:7947"], peers["c2:7947"] = was, is
		lab.move(was.Addr(), 0)
		err := was.finish(t)
		if !errors.Is(err, ErrDuplicateName) || !strings.Contains(err.Error(), is.Addr()) {
			t.Fatalf("Run of the one that was replaced: %v, want ErrDuplicateName and %s", err, is.Addr())
		}
		// This update arrives after the conflicting claims to the name.
		if err := is.Update(func(f *NodeMeta) { f.Zone = "east" }); err != nil {
			t.Fatal(err)
		}
		a.wait(t, "c to be in zone east", func(v *View) bool {
			n, _ := v.Find("c")
			return n.Zone == "east" && n.Gossip == is.Addr()
		})
		select {
		case <-is.done:
			t.Errorf("the replacement ended too: %v", is.err)
		default:
		}
	})
}

// The two nodes never both exit. If neither is a member, both keep running.
func TestNameConflictFavorsMembersAndThenTheLaterBoot(t *testing.T) {
	t.Parallel()
	first, second := NodeMeta{Boot: 1}, NodeMeta{Boot: 2}
	ringFirst, ringSecond := NodeMeta{Boot: 1, Member: true}, NodeMeta{Boot: 2, Member: true}
	for _, c := range []struct {
		a, b         NodeMeta
		aEnds, bEnds bool
	}{
		{first, second, false, false},
		{ringFirst, second, false, true},
		{first, ringSecond, true, false},
		{ringFirst, ringSecond, true, false},
	} {
		if got := outranks(&c.b, &c.a); got != c.aEnds {
			t.Errorf("%+v yields to %+v: %t, want %t", c.a, c.b, got, c.aEnds)
		}
		if got := outranks(&c.a, &c.b); got != c.bEnds {
			t.Errorf("%+v yields to %+v: %t, want %t", c.b, c.a, got, c.bEnds)
		}
	}
}

// This holds even if that process's successor answers, because the successor may be about to yield too.
func TestNodeDoesNotYieldItsNameToAProcessThatHasExited(t *testing.T) {
	t.Parallel()
	p, err := New(Config{
		Name: "a", Listen: "127.0.0.1:0", Facts: NodeMeta{Boot: 1, Member: true},
		Identify: func(context.Context, string) (string, uint64, error) { return "a", 3, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.joined.Store(true)
	rival := Node{Name: "a", NodeMeta: NodeMeta{Boot: 2, Member: true, Peer: "a:7947"}}
	if err := p.resolveNameConflict(t.Context(), &rival); err != nil {
		t.Errorf("resolveNameConflict with an exited rival = %v, want nil", err)
	}
	rival.Boot = 3
	if err := p.resolveNameConflict(t.Context(), &rival); !errors.Is(err, ErrDuplicateName) {
		t.Errorf("resolveNameConflict with a running rival = %v, want ErrDuplicateName", err)
	}
}

// A process that restarts at once at its old address is never seen as down.
func TestFastRestartIsDetectedByTheNewBootID(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		a := lab.start(t, "a", member)
		b := lab.start(t, "b", edits(member, seeds(a.Addr())))
		seeAll(t, a, b)
		before, _ := a.View().Find("b")
		b.kill()
		b = lab.start(t, "b", edits(member, at(b.Addr()), seeds(a.Addr())))
		a.wait(t, "b's new boot", func(v *View) bool {
			n, _ := v.Find("b")
			return n.Boot == b.cfg.Facts.Boot && n.Boot != before.Boot
		})
		until(t, "b to join", b.Joined)
	})
}

func TestCheckNameRejectsEmptyLongAndMalformedNames(t *testing.T) {
	t.Parallel()
	for name, ok := range map[string]bool{
		"n1": true, "thunder-1.example": true, "knoten-ä": true, strings.Repeat("n", maxName): true,
		"": false, "a b": false, "a/b": false, "a,b": false, "a\n": false, "\xff": false,
		strings.Repeat("n", maxName+1): false,
	} {
		if err := CheckName(name); (err == nil) != ok {
			t.Errorf("CheckName(%q) = %v; want success: %t", name, err, ok)
		}
	}
}

func TestSplitSeedDefaultsThePortAndRejectsBadAddresses(t *testing.T) {
	t.Parallel()
	for seed, want := range map[string]string{
		"host": "host 7946", "host:1": "host 1", "10.0.0.1": "10.0.0.1 7946", "::1": "::1 7946",
		"[::1]": "::1 7946", "[::1]:9": "::1 9",
		"": "", ":1": "", "host:": "", "host:0": "", "host:65536": "", "host:http": "", "a:b:c": "",
	} {
		host, port, err := splitSeed(seed)
		if got := fmt.Sprint(host, " ", port); err == nil && got != want || err != nil && want != "" {
			t.Errorf("splitSeed(%q) = %q, %v; want %q", seed, got, err, want)
		}
	}
}

// The copy remembers the ring. It must exit even if the original is the first node that it meets.
func TestProcessOnACopiedStoreExitsAndTheOriginalStays(t *testing.T) {
	for _, direct := range []bool{false, true} {
		t.Run(fmt.Sprint("direct=", direct), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T, lab *lab) {
				a := lab.start(t, "a", member)
				var peers sync.Map // *testNode by peer address
				asks := func(c *Config) {
					c.Identify = func(_ context.Context, addr string) (string, uint64, error) {
						n, ok := peers.Load(addr)
						if !ok {
							return "", 0, errors.New("connection refused")
						}
						return "b", n.(*testNode).cfg.Facts.Boot, nil
					}
				}
				b := lab.start(t, "b", edits(member, seeds(a.Addr()), asks))
				peers.Store("b:7947", b)
				seeAll(t, a, b)
				until(t, "the first to join", b.Joined)
				seed := a.Addr()
				if direct {
					seed = b.Addr()
				}
				twin := lab.start(t, "b", edits(seeds(seed), asks, func(c *Config) {
					c.Facts.Peer, c.Facts.Ring = "b2:7947", 2
				}))
				peers.Store("b2:7947", twin)
				select {
				case <-twin.done:
				case <-time.After(patience):
					t.Fatal("the twin is still running, want it to exit")
				}
				select {
				case <-b.done:
					t.Error("the original has exited, want it to keep running")
				default:
				}
			})
		})
	}
}
