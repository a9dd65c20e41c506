package membership

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

func hasMismatch(node string, outcome netdiag.Outcome) func(*View) bool {
	return func(v *View) bool {
		return slices.Equal(v.Network().Mismatches, []netdiag.Mismatch{{Node: node, Outcome: outcome}})
	}
}

func TestBothSidesNoticeAMissedKeyRotation(t *testing.T) {
	t.Parallel()
	const before, after = 1, 2
	for name, test := range map[string]struct{ cluster, returning []byte }{
		"all steps":           {[]byte{after}, []byte{before}},
		"the first two steps": {[]byte{after, before}, []byte{before}},
		"the last two steps":  {[]byte{after}, []byte{before, after}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T, lab *lab) {
				saved := new(drawer)
				a := lab.start(t, "a", edits(member, of("blue"), keyed(before)))
				b := lab.start(t, "b", edits(member, of("blue"), keyed(before), seeds(a.Addr())))
				seeAll(t, a, b)
				b.leave()
				a.sees(t, "b", Down)
				a.cfg.Keys.put(test.cluster...)

				if err := saveKnown(saved, []knownPeer{{"a", a.Addr()}}, savedHeader{}); err != nil {
					t.Fatal(err)
				}
				outdated := func(c *Config) { c.Keys.put(test.returning...) }
				b = lab.start(t, "b", edits(member, of("blue"), keyed(before), outdated, known(saved), at(b.Addr())))
				a.wait(t, "the mismatch of b", hasMismatch("b", netdiag.OtherKey))
				b.wait(t, "the mismatch of a", hasMismatch("a", netdiag.OtherKey))

				b.cfg.Keys.put(after)
				seeAll(t, a, b)
				a.wait(t, "the mismatch to end", func(v *View) bool { return len(v.Network().Mismatches) == 0 })
			})
		})
	}
}

func TestKnownNodeWithAnotherProtocolIsAMismatch(t *testing.T) {
	t.Parallel()
	later := (&stamp{boot: 1}).append(nil)
	later[1]++ // This is the protocol version.
	saved := new(drawer)
	if err := saveKnown(saved, []knownPeer{{"b", answering(t, string(later))}}, savedHeader{}); err != nil {
		t.Fatal(err)
	}
	a := newLab().start(t, "a", edits(member, of("blue"), known(saved)))
	a.wait(t, "the mismatch of b", hasMismatch("b", netdiag.OtherVersion))
}
