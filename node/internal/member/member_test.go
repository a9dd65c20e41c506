package member

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestServesExplainsAShutdown(t *testing.T) {
	t.Parallel()
	me := &Self{Keeper: new(topology.Keeper)}
	me.Stopping.Store(true)
	if _, err := me.State(); !errors.Is(err, ErrNotReady) || !strings.Contains(err.Error(), "shutting down") {
		t.Errorf("got %v, want ErrNotReady with the reason", err)
	}
}

func TestUnclearHidesItsCause(t *testing.T) {
	t.Parallel()
	if err := Unclear(peer.NotSent(peer.ErrStale)); !errors.Is(err, peer.ErrUnavailable) || errors.Is(err, peer.ErrNotSent) || errors.Is(err, peer.ErrStale) {
		t.Errorf("got %v, want only ErrUnavailable", err)
	}
}

func TestEveryQuorum(t *testing.T) {
	t.Parallel()
	r := ringtest.New(t, 1, 1, 2, 3)
	s := &topology.State{Ring: r, Read: r, Live: []*ring.Ring{r}}
	if EveryQuorum(s, map[uint64]bool{1: true, 9: true}, false) || !EveryQuorum(s, map[uint64]bool{1: true, 3: true}, true) {
		t.Error("want a quorum from exactly two of the three members")
	}
}
