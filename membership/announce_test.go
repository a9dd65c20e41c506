package membership

import "testing"

// memberlist drops an update if it refutes a rumor at the same moment, and reports success.
// To other nodes, that is a change of metadata that was never announced.
func TestLostMetadataUpdateIsRepeated(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		n1 := lab.start(t, "n1", founder)
		n2 := lab.start(t, "n2", seeds(n1.Addr()))
		seeAll(t, n1, n2)

		facts := n2.self.Load().facts
		facts.Zone = "moved"
		encoded, err := facts.encode()
		if err != nil {
			t.Fatal(err)
		}
		n2.self.Store(&localMeta{facts: facts, encoded: encoded})
		n1.wait(t, "the new zone of n2", func(v *View) bool {
			seen, _ := v.Find("n2")
			return seen.Zone == "moved"
		})
	})
}
