package membership

import (
	"testing"

	"github.com/hashicorp/memberlist"
)

// memberlist panics at the next update if it has not registered its own node.
func TestNodeAcceptsItselfWhileItsClusterChanges(t *testing.T) {
	t.Parallel()
	p, err := New(Config{Name: "a", Listen: "127.0.0.1:0", Facts: NodeMeta{HTTP: "a:8080", Peer: "a:7947", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	own := &memberlist.Node{Name: "a", Meta: (*delegate)(p).NodeMeta(0)}
	if err := p.Update(func(m *NodeMeta) { m.Cluster = "blue" }); err != nil {
		t.Fatal(err)
	}
	if err := (*delegate)(p).NotifyAlive(own); err != nil {
		t.Errorf("after a concurrent change of cluster, the node refuses itself: %v", err)
	}
}
