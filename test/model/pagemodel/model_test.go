package pagemodel

import (
	"fmt"
	"testing"
)

// scenarios returns pairs of transactions that share one key or both, in each order of the scan.
func scenarios() (all []Scenario) {
	for _, keys := range [][2][2]int{{{0, 1}, {0, 2}}, {{1, 0}, {1, 2}}, {{2, 0}, {1, 2}}, {{0, 1}, {0, 1}}} {
		for _, journals := range [][2]int{{0, 0}, {0, 1}, {1, 0}} {
			all = append(all, Scenario{Txns: [txnCount]Txn{{journals[0], keys[0]}, {journals[1], keys[1]}}})
		}
	}
	return all
}

func TestPageShowsEachTransactionWhollyOrNotAtAll(t *testing.T) {
	t.Parallel()
	for _, sc := range scenarios() {
		t.Run(fmt.Sprint(sc.Txns), func(t *testing.T) {
			t.Parallel()
			states, err := sc.Check()
			if err != nil {
				t.Error(err)
			}
			t.Logf("%d states", states)
		})
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	t.Parallel()
	for _, flaw := range []Flaw{IgnoreRecentEntries, IgnoreNewEpoch, SkipCommonCut, UndoUnseen, SkipHeadCheck} {
		t.Run(string(flaw), func(t *testing.T) {
			t.Parallel()
			sc := Scenario{Txns: [txnCount]Txn{{0, [2]int{0, 1}}, {1, [2]int{0, 2}}}, Flaw: flaw}
			if _, err := sc.Check(); err == nil {
				t.Error("there is no counterexample")
			}
		})
	}
}
