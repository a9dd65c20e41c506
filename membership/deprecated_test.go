package membership

import "testing"

func TestDeprecatedKeyAndFactsReachPeers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		a := lab.start(t, "a", edits(member, keyed(1)))
		b := lab.start(t, "b", edits(member, seeds(a.Addr()), func(c *Config) { c.Key = keyOf(1) }))
		seeAll(t, a, b)
		if err := b.Update(func(f *Facts) { f.Ack, f.Sync, f.Done = 300, 2, 1 }); err != nil {
			t.Fatal(err)
		}
		until(t, "a to see the update", func() bool {
			n, _ := a.View().Find("b")
			return n.Ack == 300 && n.Sync == 2 && n.Facts.Done == 1
		})
	})
}

func TestNewViewSupportsTheDeprecatedFactsField(t *testing.T) {
	t.Parallel()
	if n, _ := NewView([]Node{{Name: "a", Facts: Facts{Zone: "z"}}}).Find("a"); n.Zone != "z" {
		t.Errorf("zone %q, want z", n.Zone)
	}
}
