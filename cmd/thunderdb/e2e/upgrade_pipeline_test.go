package e2e

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"testing"
)

// Between distant nodes, release 0.7.0 offers short pipelines to the executor. This build declines them, and the
// older node must then run each command once.
func TestExecutorDeclinesTheShortPipelinesOfAnOlderNode(t *testing.T) {
	t.Parallel()
	const script = mixedPipeline + ` ; <4|GET $n# | GET $s#> => ^("1" "new" ?)+$`
	column := &compatColumn{distant: true, store: backings()[1].flags}
	c := startCompatCluster(&compatBuild{t: t, column: column, program: summariesRelease.program(t), release: summariesRelease})
	awaitExecutorRequests := func(least, most int) {
		t.Helper()
		awaitEvery(t, statusInterval, compatPatience, func() error {
			if ran := c.executorRequestsOf(script); ran < least || ran > most {
				return fmt.Errorf("executors got %d requests, want %d to %d", ran, least, most)
			}
			return nil
		})
	}
	awaitExecutorRequests(mixedPipelineLength, 2*mixedPipelineLength)

	older, upgraded := c.others[0], c.others[1:]
	for _, n := range upgraded {
		n.restartAs(binary)
		awaitMembers(t, c.nodes, len(c.nodes))
	}
	if err := older.stop(); err != nil {
		t.Fatal(err)
	}
	c.require("other MULTI | GET $a | GET $b | EXEC") // An upgraded node is now the executor.
	older.start()
	awaitMembers(t, c.nodes, len(c.nodes))
	for range 3 { // One result alone could be a probe that has timed out.
		awaitExecutorRequests(1, 2) // These are the declined pipeline, and perhaps a probe before it.
	}
}

var executorRequests = regexp.MustCompile(`(?m)^thunderdb_txn_requests_total\S* (\d+)`)

// executorRequestsOf runs a script, and returns how many requests the executors have run meanwhile.
func (c *compatCluster) executorRequestsOf(script string) int {
	total := func() (sum int) {
		for _, n := range c.nodes {
			awaitEvery(c.t, statusInterval, compatPatience, func() error {
				match := executorRequests.FindStringSubmatch(send(http.MethodGet, n.url("/metrics"), "").body)
				if match == nil {
					return fmt.Errorf("%s does not report its requests", n.name)
				}
				count, err := strconv.Atoi(match[1])
				sum += count
				return err
			})
		}
		return sum
	}
	before := total()
	if err := c.try(script); err != nil {
		c.t.Fatal(err)
	}
	return total() - before
}
