package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

func TestColdStartWithoutAMemberReportsExpiriesOfTheLastTransactions(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 3, Options{Partitions: 16})
		o.pass(witnessDelay)
		conn := o.c.dial("n1")
		defer conn.close()
		conn.multi([]string{"SET", "timer", "1", "EX", "30"}, []string{"INCR", "timers"})
		for _, name := range three {
			o.kill(name, false)
		}
		o.start("n1")
		o.start("n2")
		o.pass(10 * time.Second)
		o.c.subscribe("n1", "Ex", allEvents).expect(30*time.Second, "expired timer")
	})
}

// withOnlyFormerMembers runs a test in which n1 and n2 have drained to n3, and have restarted on their stores without it.
// A custom store that does not report being durable gets there by a clean shutdown.
func withOnlyFormerMembers(t *testing.T, test func(*operator)) {
	t.Helper()
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 3, Options{Partitions: 16})
		o.write("before", 32)
		for _, name := range []string{"n1", "n2"} {
			must(t, o.c.Node(name).Leave(t.Context(), node.ChangeOptions{}))
			o.pass(time.Minute)
		}
		o.kill("n3", false)
		for _, name := range []string{"n1", "n2"} { // Each gives up its ring, and must still know of n3 after a restart.
			o.start(name)
			o.pass(20 * time.Second)
			o.kill(name, false)
		}
		o.start("n1")
		o.start("n2")
		o.pass(20 * time.Second)
		test(o)
	})
}

func TestFormerMembersNameTheMemberThatHasTheData(t *testing.T) {
	withOnlyFormerMembers(t, func(o *operator) {
		wantHeadline(o.t, o.c.Cluster, "n1", health.Down, "n3 may have newer data", "Start n3")
		o.start("n3")
		o.expectAllKeysOn(3)
	})
}

func TestFormerMembersRecoverOnlyByForceWithoutTheLastMember(t *testing.T) {
	withOnlyFormerMembers(t, func(o *operator) {
		if err := o.run("n1", []string{"recover"}); !strings.Contains(fmt.Sprint(err), "start n3") {
			o.t.Fatalf("recover ends with %v", err)
		}
		must(o.t, o.run("n1", []string{"recover", "--force"}))
		must(o.t, o.c.CheckSet())
	})
}
