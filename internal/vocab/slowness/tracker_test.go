package slowness

import (
	"testing"
	"time"
)

// trackedNode updates a Tracker once a second. The stores of its peers take 20 ms.
type trackedNode struct {
	Tracker
	now time.Time
}

func (n *trackedNode) step(store time.Duration) *Verdict {
	n.now = n.now.Add(time.Second)
	return n.Update(n.now, &Measurements{Store: Summary{Mean: store, LateSeconds: 10}, Peers: []Delays{{Store: 20 * ms}}})
}

// episode makes the node slow, and returns how long it must then be fast to get its work back.
func (n *trackedNode) episode() (probation time.Duration) {
	n.step(time.Second)
	for n.step(20*ms) != nil && probation < time.Hour {
		probation += time.Second
	}
	return probation
}

func TestBorderlineNodeKeepsItsState(t *testing.T) {
	t.Parallel()
	var n trackedNode
	if v := n.step(90 * ms); v != nil {
		t.Fatalf("a healthy node got %+v", v)
	}
	n.step(110 * ms)
	if v := n.step(50 * ms); v == nil || v.Probation != 0 {
		t.Fatalf("a slow node got %+v", v)
	}
}

func TestRelapsesLengthenTheProbation(t *testing.T) {
	t.Parallel()
	var n trackedNode
	for i, want := range []time.Duration{10 * time.Second, 40 * time.Second, 160 * time.Second, 10 * time.Minute, 10 * time.Minute} {
		if got := n.episode(); got != want {
			t.Errorf("probation %d lasts %v, want %v", i, got, want)
		}
	}
	n.now = n.now.Add(relapseWithin)
	if got := n.episode(); got != firstProbation {
		t.Errorf("after a healthy period, the probation lasts %v", got)
	}
}

func TestSlownessOnProbationRestartsIt(t *testing.T) {
	t.Parallel()
	var n trackedNode
	n.step(time.Second)
	for range 5 {
		n.step(20 * ms)
	}
	if got := n.episode(); got != firstProbation {
		t.Errorf("the probation lasts %v, want %v", got, firstProbation)
	}
}
