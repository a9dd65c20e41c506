package clientmem

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/budget"
)

// The clients of one address leave half of the memory to others, and get what one of them gives back.
func TestOneAddressGetsHalf(t *testing.T) {
	t.Parallel()
	all := budget.New(100)
	m := New(all, time.Second)
	var one, two Room // of the same address
	if !m.TryTake(&one, 50) || m.TryTake(&two, 1) {
		t.Errorf("they have %d and %d bytes of 100", one.Taken(), two.Taken())
	}
	if !all.TryAcquire(50) {
		t.Error("nothing is left to others")
	}
	m.Free(&one)
	if !m.TryTake(&two, 50) {
		t.Error("what was given back cannot be taken")
	}
	m.Free(&two)
	if len(m.byHost) > 0 {
		t.Errorf("%d addresses are kept in mind", len(m.byHost))
	}
}
