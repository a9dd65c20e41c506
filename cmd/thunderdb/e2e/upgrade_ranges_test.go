package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// The last release calls the executor's program under another name; see condtxn.NameWithRanges.
func TestRangesInTransactionsRunBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	nodes := startLastRelease(t, 3)
	nodes[0].restartAs(binary)
	awaitReady(t, nodes[0])
	awaitMembers(t, nodes, 3)

	// Each hash tag has its home at one of the journals, so both versions are executors.
	for tag := range 40 {
		for _, n := range nodes[:2] {
			prefix := fmt.Sprintf("{%d}%s/", tag, n.name)
			request := fmt.Sprintf(`{"then":[{"op":"put","key":"%sk","value":""},{"op":"list","prefix":"%[1]s"}]}`, prefix)
			if r := expect(t, 200, http.MethodPost, n.url("/v1/txn"), request); !strings.Contains(r.body, `"keys":[{"key":"`+prefix+`k"`) {
				t.Errorf("the range %s through %s: %s", prefix, n.name, r.body)
			}
		}
	}
}
