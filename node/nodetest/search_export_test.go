package nodetest

import (
	"context"
	"errors"
	"math/rand/v2"
	"regexp"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// transferKey matches the keys that txnCluster.transfer uses.
var transferKey = regexp.MustCompile(`^(\{t\d+\})?x/(list|account)\d$`)

// startExport moves money and list elements within and across homes. Every export must be one cut, so its total is constant.
func (s *search) startExport() workload {
	length := 6 // enough for a tree
	if s.Seed()%2 == 0 {
		length = 0 // without changes to trees, an export outlives the executor
	}
	prefixes := []string{s.hashTags[0] + "x/", s.hashTags[1] + "x/", "x/"}
	for _, prefix := range prefixes {
		if length > 0 {
			s.accept(s.Live()[0], pushes(prefix+"list0", 0, length)...)
		}
	}
	audit := func(dice *rand.Rand, through string) error {
		var found map[string]int
		var failure error
		scope := exportScope{pageKeys: 10 + dice.IntN(100), counts: transferKey.Match, between: func() { time.Sleep(within(dice, 20*time.Millisecond)) }}
		err := s.reach(s.t.Context(), through, func(ctx context.Context, _ *node.Node) { found, failure = s.exportIn(ctx, through, scope) })
		if err != nil || failure != nil {
			return errors.Join(err, failure)
		}
		total := 0
		for _, n := range found {
			total += n
		}
		s.event("client of %s: an export has found %v", through, found)
		if want := length * len(prefixes); total != want && !s.mayHaveLostTransactions() {
			s.t.Errorf("an export through %s has a total of %d, want %d: %v", through, total, want, found)
		}
		return nil
	}
	cs := s.newClients(nil, s.plan.pace)
	for id, prefix := range prefixes {
		cs.repeat(id, func(dice *rand.Rand, through string) { s.transfer(through, dice, prefix, prefixes) })
	}
	cs.repeat(len(prefixes), func(dice *rand.Rand, through string) {
		if dice.IntN(6) == 0 {
			_ = audit(dice, through) // faults make some fail
		}
	})
	remains := func() {
		for _, prefix := range prefixes {
			s.checkListRemains(0, prefix+"list0", below(length))
			s.checkListRemains(0, prefix+"list1", below(length))
		}
		if err := audit(s.operator.dice, s.Live()[0]); err != nil && !reportsDamagedPage(err.Error()) {
			s.t.Errorf("the cluster is OK, but an export fails: %v", err)
		}
	}
	return workload{clients: cs, verifyRemains: remains, verify: func() { must(s.t, audit(s.operator.dice, s.Live()[0])) }}
}
