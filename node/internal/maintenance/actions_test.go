package maintenance

import (
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/admission"
)

// isRefusal reports whether the replica has rejected an entry that may still be the newest of its key.
func isRefusal(o admission.Outcome) bool {
	return o == admission.Promised || o == admission.BelowThreshold || o == admission.BelowFloor
}

func TestActionsAreSafeForEveryPurposeAndOutcome(t *testing.T) {
	t.Parallel()
	for p := forRebalance; p <= forMerge; p <<= 1 {
		for o := range admission.BelowFloor + 1 {
			for has := range expendable << 1 {
				a := actionFor(p, o, has)
				rewrites := a == rewrite || a == rewriteOrStore || a == rewriteOrSkip
				needed := o == admission.Evicted && has&expendable == 0
				isSource := p&(forVerification|forCollectionPush|forRepairPush) != 0
				isStuck := isRefusal(o) && has&old != 0 && a == retry
				for fault, found := range map[string]bool{
					"miscounts an entry":                        (a == count) != (o == admission.Stored),
					"ignores a failure":                         o == admission.Failed && a != retry,
					"drops a refused entry":                     isRefusal(o) && a != retry && !rewrites && p != forHandoff,
					"gives up what may be the last copy":        isRefusal(o) && p&(forRecovery|forMerge) != 0 && a != retry,
					"changes an ETag above the threshold":       rewrites && has&old == 0,
					"evicts without cause":                      a == evictHere && (o != admission.Evicted || needed || !isSource),
					"loses an entry that must not be evicted":   needed && p&(anySync|forRecovery) != 0 && a != keep,
					"bypasses the threshold outside a sync":     a == rewriteOrStore && p&anySync == 0,
					"retries what the threshold always refuses": isStuck && p&(anySync|anyCollection|forVerification|forHandoff) != 0,
				} {
					if found {
						t.Errorf("purpose %b, outcome %q, traits %b: action %d %s", p, o, has, a, fault)
					}
				}
			}
		}
	}
}
