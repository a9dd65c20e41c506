package nodetest

import (
	"encoding/binary"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// The runtime's own goroutines, such as the scavenger, become runnable at moments that no seed decides.
// They share the run queue with the simulation, and must not change its order, however long the queue is.
func TestGoroutinesOutsideASimulationDoNotChangeItsSchedule(t *testing.T) {
	if mode := os.Getenv(simnet.ModeVariable); mode != simnet.ModeList && mode != simnet.ModeRun {
		t.Skip("it tests the deterministic runtime; run make sim")
	}
	alone := scheduleOfABurst(t, false)
	disturbed := scheduleOfABurst(t, true)
	if !slices.Equal(alone, disturbed) {
		t.Errorf("a goroutine outside the simulation changed the order from\n%v\nto\n%v", alone, disturbed)
	}
}

// scheduleOfABurst starts more goroutines at once than Go's usual run queue holds, and returns the
// order in which they run. If disturb is set, a goroutine outside the simulation is queued before them.
func scheduleOfABurst(t *testing.T, disturb bool) []uint16 {
	t.Helper()
	const goroutines = 1000
	wakeOutsider := make(chan struct{})
	go func() {
		select {
		case <-wakeOutsider:
		case <-t.Context().Done():
		}
	}()

	var order []uint16 // needs no lock, because the deterministic runtime does not preempt
	simnet.Run(t, func(t *testing.T) {
		if disturb {
			wakeOutsider <- struct{}{}
		}
		trace := simnet.NewTrace()
		var burst sync.WaitGroup
		for id := range uint16(goroutines) {
			burst.Go(func() {
				order = append(order, id)
				trace.Packet("burst", binary.BigEndian.AppendUint16(nil, id))
			})
		}
		burst.Wait()
		trace.Report(t, simnet.NextSeed(t))
	})
	return order
}
