package membership

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// Nodes of two clusters never mix, and both sides say why.
func TestForeignClusterIsRefused(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		var here, there journal
		a := lab.start(t, "a", edits(member, of("red"), into(&here)))
		b := lab.start(t, "b", edits(member, of("blue"), seeds(a.Addr()), into(&there)))
		const refused = "refused a node of another cluster"
		until(t, "a to complain", func() bool { return strings.Contains(here.String(), refused) })
		until(t, "b to complain", func() bool { return strings.Contains(there.String(), refused) })
		for _, want := range []string{"cluster=blue", "other_cluster=red", "other_addr=" + a.Addr()} {
			if !strings.Contains(there.String(), want) {
				t.Errorf("b's log lacks %s:\n%s", want, there.String())
			}
		}
		until(t, "b to go on alone", b.Joined)
		for _, n := range []*testNode{a, b} {
			if nodes := n.View().Nodes(); len(nodes) != 1 {
				t.Errorf("%s sees %s, want only itself", n.cfg.Name, n.View())
			}
		}
		until(t, "a to know whom it met", func() bool { return slices.Equal(a.View().Foreign(), []string{"blue"}) })
		until(t, "b to know whom it met", func() bool { return slices.Equal(b.View().Foreign(), []string{"red"}) })
	})
}

func TestOnlyTheLatestForeignClustersAreRemembered(t *testing.T) {
	t.Parallel()
	table := newTable()
	for i := range 2 * maxForeign {
		if !table.noteForeign(fmt.Sprint(i)) || table.noteForeign(fmt.Sprint(i)) {
			t.Errorf("noteForeign(%d) did not return true and then false", i)
		}
	}
	if got := table.foreignClusters(); len(got) != maxForeign || got[len(got)-1] != fmt.Sprint(2*maxForeign-1) {
		t.Errorf("foreignClusters = %q, want the latest %d", got, maxForeign)
	}
}

func TestPoolKeepsWorkingAfterMalformedGossip(t *testing.T) {
	t.Parallel()
	lab := newLab()
	a := lab.start(t, "a", member)
	for _, body := range []string{"", "GET / HTTP/1.1\r\n\r\n", "\xdb\x01", "\xdb\x03\x00\x40red", "\xdb\x03\x00\x00", "\xdb\x02\x00\x08", "\xdb\x03\x04\x000000000000000000\x08", "\xdb\x03\x00\x000000000000000000\x08"} {
		send(t, "udp", a.Addr(), body)
		send(t, "tcp", a.Addr(), body)
	}
	b := lab.start(t, "b", edits(member, seeds(a.Addr())))
	seeAll(t, a, b)
}

// keyOf returns a key that repeats one byte, or nil for 0.
func keyOf(b byte) []byte {
	if b == 0 {
		return nil
	}
	return bytes.Repeat([]byte{b}, KeySize)
}

// ringOf returns a keyring with the keyOf each byte.
func ringOf(keys ...byte) *Keyring {
	r := new(Keyring)
	r.put(keys...)
	return r
}

// put sets the keyring to the keyOf each byte.
func (r *Keyring) put(keys ...byte) {
	var all [][]byte
	for _, b := range keys {
		all = append(all, keyOf(b))
	}
	if err := r.Set(all...); err != nil {
		panic(err)
	}
}

// keyed gives a node a key.
func keyed(with byte) func(*Config) {
	return func(c *Config) { c.Keys = ringOf(with) }
}

// The node must not mistake its seeds for silent and bootstrap a cluster. The existing members are not disturbed.
func TestJoiningWithAWrongOrMissingKeyFailsWithErrKey(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]func(*Config){
		"another": keyed(2),
		"none":    func(*Config) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T, lab *lab) {
				var log journal
				a := lab.start(t, "a", edits(member, keyed(1), into(&log)))
				b := lab.start(t, "b", edits(member, keyed(1), seeds(a.Addr())))
				seeAll(t, a, b)
				c := lab.start(t, "c", edits(other, founder, seeds(a.Addr())))
				select {
				case <-c.done:
				case <-time.After(patience):
					t.Fatal("c is still running, want it to exit with ErrKey")
				}
				if !errors.Is(c.err, ErrKey) || !strings.Contains(c.err.Error(), a.Addr()) || c.Joined() {
					t.Errorf("Joined = %v, Run = %v; want false, and ErrKey with a's address", c.Joined(), c.err)
				}
				until(t, "a to complain", func() bool { return strings.Contains(log.String(), "refused a node with a different gossip key") })
				seeAll(t, a, b)
				if _, ok := a.View().Find("c"); ok {
					t.Errorf("a sees %s, want a view without c", a.View())
				}
			})
		})
	}
}

// The seed may be the one that is misconfigured. A joining node waits for its other seed.
func TestWrongKeySeedStopsNoMemberOrNodeWithAnotherSeed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		wrong := lab.start(t, "wrong", edits(member, keyed(2)))
		old := lab.start(t, "old", edits(member, keyed(1), seeds(wrong.Addr())))
		until(t, "the member to go on", old.Joined)

		late := lab.start(t, "late", keyed(1))
		addr := late.Addr()
		late.kill()
		var log journal
		fresh := lab.start(t, "fresh", edits(keyed(1), seeds(wrong.Addr(), addr), into(&log), func(c *Config) {
			c.Timing.Silence = patience
		}))
		until(t, "the newcomer to meet the wrong one", func() bool { return strings.Contains(log.String(), "a different gossip key") })
		late = lab.start(t, "late", edits(keyed(1), at(addr)))
		until(t, "the newcomer to join", fresh.Joined)
		seeAll(t, fresh, late)
	})
}

func TestKeyedGossipIsEncrypted(t *testing.T) {
	t.Parallel()
	const text = "readable"
	for protocol, capture := range map[string]func(*testing.T, *lab, *Keyring, string) []byte{
		"TCP": captureStream,
		"UDP": capturePacket,
	} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T, lab *lab) {
				if sent := capture(t, lab, ringOf(), text); !bytes.Contains(sent, []byte(text)) {
					t.Errorf("a node without a key sent %q, want %q in plain text", sent, text)
				}
				if sent := capture(t, lab, ringOf(1), text); bytes.Contains(sent, []byte(text)) {
					t.Errorf("a node with a key sent %q, want no plain text", sent)
				}
			})
		})
	}
}

// captureStream starts a node whose facts contain text, and returns the first bytes that it sends to its seed.
func captureStream(t *testing.T, lab *lab, keys *Keyring, text string) []byte {
	t.Helper()
	tcp, udp, err := lab.network("127.0.0.1").Bind(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	defer udp.Close()
	lab.start(t, "a", edits(seeds(tcp.Addr().String()), func(c *Config) {
		c.Keys = keys
		c.Facts.HTTP = text + ":8080"
	}))
	conn, err := tcp.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	sent := make([]byte, 150) // the stamp, and most of the node's state
	if _, err := io.ReadFull(conn, sent); err != nil {
		t.Fatal(err)
	}
	return sent
}

// capturePacket starts a node, passes text to its transport as memberlist does, and returns the resulting packet.
func capturePacket(t *testing.T, lab *lab, keys *Keyring, text string) []byte {
	t.Helper()
	tcp, udp, err := lab.network("127.0.0.1").Bind(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	defer udp.Close()
	a := lab.start(t, "a", func(c *Config) { c.Keys = keys })
	if _, err := a.net.WriteToAddress([]byte(text), memberlist.Address{Addr: tcp.Addr().String()}); err != nil {
		t.Fatal(err)
	}
	sent := make([]byte, maxPacket)
	n, _, err := udp.ReadFromUDPAddrPort(sent)
	if err != nil {
		t.Fatal(err)
	}
	return sent[:n]
}

// Gossip from ever-changing addresses must not suppress other log messages either.
func TestForgedGossipDoesNotFillTheLog(t *testing.T) {
	t.Parallel()
	var log journal
	a := newLab().start(t, "a", edits(member, into(&log)))
	for i := range 1000 {
		addr := fmt.Sprintf("10.0.%d.%d:7946", i/256, i%256)
		a.net.gate.wrongKey(addr, false)
		a.net.gate.drop(addr, false, errMalformed)
		a.net.gate.refused(fmt.Sprint(i), addr, false)
	}
	if lines := strings.Count(log.String(), "\n"); lines > 150 {
		t.Errorf("the node logged %d lines, want at most 150", lines)
	}
	if !a.logged.Allow("duplicate") {
		t.Error("the rate limit also suppresses the message about a duplicate name")
	}
}
