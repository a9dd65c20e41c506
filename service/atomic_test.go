package service

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

func TestRouteOfPlainCommandsOnSeveralKeys(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t)
	usual := open(t, n)
	cache := open(t, n)
	cache.PerKeyCommands = true
	large := "MGET" + strings.Repeat(" k", maxLossyKeys+1)
	for want, lines := range map[Route][]string{
		AllKeys: {"MGET a b", "MSET a 1 b 2", "DEL a b", "UNLINK a b", "EXISTS a a", "TOUCH a b", "LCS a b LEN", large},
		PerKey:  {"MGET a", "MSET a 1", "DEL a", "SET a 1 EX 1", "LMOVE a a LEFT LEFT", "SUNION a a"},
	} {
		for _, line := range lines {
			call := callOf(line)
			job := Job{Data: call.Data, Args: call.Args}
			if got := usual.Route(&job); got != want {
				t.Errorf("%.20s: got %v, want %v", line, got, want)
			}
			if got := cache.Route(&job); got != PerKey {
				t.Errorf("%.20s with PerKeyCommands: got %v", line, got)
			}
		}
	}
}

func TestOnlyLargeCommandsRunPerKeyOnALossyStore(t *testing.T) {
	t.Parallel()
	s := open(t, &fakeNode{Node: fakenode.Start(t, fakenode.Options{Transactions: txn.Config{Lossy: true}})})
	for keys, want := range map[int]Route{maxLossyKeys: AllKeys, maxLossyKeys + 1: PerKey} {
		call := callOf("MGET" + strings.Repeat(" k", keys))
		if got := s.Route(&Job{Data: call.Data, Args: call.Args}); got != want {
			t.Errorf("%d keys: got %v, want %v", keys, got, want)
		}
	}
}

func TestOnlyACertainRefusalAllowsRunningPerKey(t *testing.T) {
	t.Parallel()
	for _, err := range []error{txn.ErrTooLarge, work.ErrTooLarge, kv.ErrFull} {
		if !exceedsTransaction(err) {
			t.Errorf("%v does not allow it", err)
		}
	}
	for _, err := range []error{peer.ErrUnavailable, errors.Join(peer.ErrUnavailable, kv.ErrFull), kv.ErrConflict, work.ErrBusy, ErrInternal} {
		if exceedsTransaction(err) {
			t.Errorf("%v allows it", err)
		}
	}
}
