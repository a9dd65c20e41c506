package membership

import (
	"errors"
	"strings"
	"sync"
	"testing"
)

// While nodes join and leave, one watcher calls View and Update, and another never reads its channel.
func TestBusyOrStuckWatchersDoNotBlockThePool(t *testing.T) {
	t.Parallel()
	lab := newLab()
	a := lab.start(t, "a", member)
	_, forget := a.Watch() // never read
	defer forget()
	changed, stop := a.Watch()
	defer stop()
	quit := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		for n := uint64(1); ; n++ {
			select {
			case <-quit:
				return
			case <-changed:
			}
			other, end := a.Watch()
			for range a.View().Nodes() {
				_ = a.Update(func(f *NodeMeta) { f.Ring = n })
			}
			<-other // Update publishes a new view.
			end()
		}
	})
	var nodes []*testNode
	for _, name := range []string{"b", "c", "d", "e"} {
		nodes = append(nodes, lab.start(t, name, edits(member, seeds(a.Addr()))))
	}
	seeAll(t, append(nodes, a)...)
	for _, n := range nodes {
		n.leave()
		a.sees(t, n.cfg.Name, Down)
	}
	close(quit)
	watching.Wait()
}

func TestUpdateIsVisibleLocallyAtOnceAndReachesPeers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		a := lab.start(t, "a", nil)
		b := lab.start(t, "b", seeds(a.Addr()))
		seeAll(t, a, b)
		if err := b.Update(func(f *NodeMeta) { f.Ring, f.Member = 17, true }); err != nil {
			t.Fatal(err)
		}
		if n, _ := b.View().Find("b"); n.Ring != 17 {
			t.Errorf("after Update, b's own view has ring %d, want 17", n.Ring)
		}
		a.wait(t, "b to know ring 17", func(v *View) bool {
			n, _ := v.Find("b")
			return n.Ring == 17 && n.Status == Alive
		})
	})
}

// memberlist panics if a node's metadata exceeds 512 bytes.
func TestOversizedMetadataIsRefusedAndTheLargestIsGossiped(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		a := lab.start(t, "a", nil)
		err := a.Update(func(f *NodeMeta) { f.Zone = strings.Repeat("z", 512) })
		if !errors.Is(err, ErrTooLong) {
			t.Errorf("Update: %v, want ErrTooLong", err)
		}
		if n, _ := a.View().Find("a"); n.Zone != "" {
			t.Error("the refused zone is in the view")
		}
		if _, err := New(Config{Name: "b", Listen: "127.0.0.1:0", Facts: NodeMeta{Zone: strings.Repeat("z", 512)}}); !errors.Is(err, ErrTooLong) {
			t.Errorf("New: %v, want ErrTooLong", err)
		}
		// The longest zone that fits reaches other nodes.
		room := 512
		for a.Update(func(f *NodeMeta) { f.Zone = strings.Repeat("z", room) }) != nil {
			room--
		}
		b := lab.start(t, "b", seeds(a.Addr()))
		b.wait(t, "all of the zone", func(v *View) bool {
			n, _ := v.Find("a")
			return len(n.Zone) == room
		})
	})
}
