package membership

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

// A rotation has three steps, each on one node after another: accept the new key, use it, and drop the old one. A pool
// gets its first key and drops its last in the same way.
func TestKeyRotationMarksNoNodeDownAndRetiresTheOldKey(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string][2]byte{"by another": {1, 2}, "the first": {0, 2}, "by none": {1, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replaceKey(t, keys[0], keys[1])
		})
	}
}

func replaceKey(t *testing.T, before, after byte) {
	simulate(t, func(t *testing.T, lab *lab) {
		var log journal
		nodes := []*testNode{lab.start(t, "a", edits(member, keyed(before), into(&log)))}
		for _, name := range []string{"b", "c"} {
			nodes = append(nodes, lab.start(t, name, edits(member, keyed(before), seeds(nodes[0].Addr()), into(&log))))
		}
		seeAll(t, nodes...)
		for step, keys := range [][]byte{{before, after}, {after, before}, {after}} {
			for i, n := range nodes {
				n.cfg.Keys.put(keys...)
				if i != 1 {
					continue
				}
				// In the middle of each step, updates still spread.
				if err := nodes[0].Update(func(m *NodeMeta) { m.Ring = uint64(step + 1) }); err != nil {
					t.Fatal(err)
				}
				until(t, "the news to arrive", func() bool {
					seen, _ := nodes[2].View().Find("a")
					return seen.Ring == uint64(step+1)
				})
			}
		}
		late := lab.start(t, "late", edits(keyed(after), seeds(nodes[0].Addr())))
		seeAll(t, append(nodes, late)...)
		old := lab.start(t, "old", edits(keyed(before), seeds(nodes[0].Addr())))
		select {
		case <-old.done:
		case <-time.After(patience):
			t.Fatal("a node with the old key is still running, want it to exit")
		}
		if !errors.Is(old.err, ErrKey) {
			t.Errorf("Run with the old key = %v, want ErrKey", old.err)
		}
		if said := log.String(); strings.Contains(said, "node down") {
			t.Errorf("a node was marked down during the rotation:\n%s", said)
		}
	})
}

func TestPacketWithAnAlteredClusterStampIsDropped(t *testing.T) {
	t.Parallel()
	var log journal
	a := newLab().start(t, "a", edits(member, keyed(1), into(&log)))
	key := a.cfg.Keys.all()[0]
	own := stamp{key: key.mark, boot: 1, cluster: "blue"}
	forged := own
	forged.cluster = "green"
	for _, s := range []*stamp{&forged, &own} {
		send(t, "udp", a.Addr(), string(key.seal(s.append(nil), []byte{pingMsg, 0}, &own)))
	}
	until(t, "the right packet to arrive", func() bool { return len(a.View().Foreign()) > 0 })
	if met := a.View().Foreign(); len(met) != 1 || met[0] != "blue" {
		t.Errorf("Foreign = %q, want only blue", met)
	}
	if host, _, _ := net.SplitHostPort(a.Addr()); !strings.Contains(log.String(), "dropped gossip") || !strings.Contains(log.String(), host) {
		t.Errorf("the log does not report dropped gossip with its sender: %s", log.String())
	}
}
