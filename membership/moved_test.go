package membership

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

func TestCopyOfAStoreReportsItsMoveAndIsNamedByTheOriginal(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		var otherLog, copyLog journal
		other := lab.start(t, "other", edits(member, of("red"), into(&otherLog)))
		addr := lab.freeAddr(t, "127.0.0.1")
		store := new(drawer)
		settings := edits(member, durable, of("red"), func(c *Config) {
			c.Facts.Storage = 7
			c.Facts.Peer = "peer:1"
		})
		for range 2 {
			original := lab.start(t, "n1", edits(settings, known(store), at(addr), seeds(other.Addr())))
			seeAll(t, original, other)
			untilSaved := 2 * fast.Probe
			time.Sleep(untilSaved)
			if move := original.View().Network().Move; move != (netdiag.Move{}) {
				t.Errorf("a node at its usual address reports %+v", move)
			}
			original.leave()
		}

		copied := lab.start(t, "n1", edits(settings, known(&drawer{data: store.data}), into(&copyLog)))
		seeAll(t, copied, other)
		if got, want := copied.View().Network().Move, (netdiag.Move{From: addr, To: copied.Addr()}); got != want {
			t.Errorf("the copy reports %+v, want %+v", got, want)
		}
		for _, log := range []*journal{&copyLog, &otherLog} {
			until(t, "the old address in a log", func() bool { return strings.Contains(log.String(), "old_addr="+addr) })
		}

		findsCopy := func(c *Config) {
			c.Identify = func(context.Context, string) (string, uint64, error) { return "n1", copied.cfg.Facts.Boot, nil }
		}
		err := lab.start(t, "n1", edits(settings, known(store), at(addr), findsCopy)).finish(t)
		if !errors.Is(err, ErrDuplicateName) || !strings.Contains(err.Error(), copied.Addr()+" runs on a copy") {
			t.Errorf("the original exits with %v, want ErrDuplicateName that names the copy", err)
		}
	})
}

func TestMoveIsReportedForALimitedTimeAndOnlyInItsGeneration(t *testing.T) {
	t.Parallel()
	var p Pool
	began := time.Now()
	move := netdiag.Move{From: "a:1", To: "b:1"}
	p.move.Store(&recordedMove{Move: move, at: began, cluster: "red"})
	if got := p.recentMove("red.2-ab", began); got == move {
		t.Error("the move is reported after a forced removal")
	}
	for age, want := range map[time.Duration]netdiag.Move{time.Minute: move, moveNotice: {}} {
		if got := p.recentMove("red", began.Add(age)); got != want {
			t.Errorf("after %v: %+v, want %+v", age, got, want)
		}
	}
}
