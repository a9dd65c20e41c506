package storage

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// fakeNode is n1. Gossip considers all members up, but only those in answers are.
type fakeNode struct {
	ring    *ring.Ring
	answers map[string][]byte
}

func (fakeNode) Name() string       { return "n1" }
func (fakeNode) Members() []string  { return []string{"n1", "n2", "n3"} }
func (n fakeNode) Ring() *ring.Ring { return n.ring }

func (fakeNode) MajorityUp([]byte) bool { return true }

func (n fakeNode) Send(_ context.Context, name string, _ bool, _ []byte) ([]byte, error) {
	if n.answers[name] == nil {
		return nil, peer.ErrUnavailable
	}
	return n.answers[name], nil
}

func TestProbeFindsPartialOutages(t *testing.T) {
	t.Parallel()
	room := []byte{0, 0, 1}
	for name, test := range map[string]struct {
		replicas int
		n2, n3   []byte
		partial  bool
	}{
		"all answer":          {1, room, room, false},
		"one is silent":       {1, room, nil, true},
		"no key has a quorum": {2, nil, nil, false},
		"all store every key": {3, nil, nil, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			members := []ring.Member{{Name: "n1", Weight: 1}, {Name: "n2", Weight: 1}, {Name: "n3", Weight: 1}}
			r, err := ring.New(ring.Record{Cluster: "c", Version: 1, Partitions: 64, Replicas: test.replicas, Members: members})
			if err != nil {
				t.Fatal(err)
			}
			v := NewOutageDetector(fakeNode{r, map[string][]byte{"n2": test.n2, "n3": test.n3}}).Probe(t.Context())
			if v.Partial() != test.partial {
				t.Errorf("%s: partial is %t", name, v.Partial())
			}
		})
	}
}
