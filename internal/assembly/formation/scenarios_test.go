package formation

import (
	"slices"
	"testing"
	"time"
)

// threeNodes returns a plan without faults, in which all nodes start at once. n1 creates the cluster, with seeds
// after 5 to 6 seconds.
func threeNodes(d deployment, durable bool) plan {
	return plan{deployment: d, nodes: slices.Repeat([]nodePlan{{durable: durable}}, 3), forbidsAnySplit: true}
}

func runPlan(t *testing.T, p plan) {
	t.Parallel()
	simulate(t, func(uint64) plan { return p })
}

func TestRestartedFirstNodeRejoins(t *testing.T) {
	t.Parallel()
	for _, kind := range []faultKind{crash, terminate} {
		t.Run(string(kind), func(t *testing.T) {
			p := threeNodes(firstNode, false)
			p.rounds = [][]fault{{{kind: kind, node: 1, lasts: 100 * ms}}}
			runPlan(t, p)
		})
	}
}

func TestBootstrapExpectPreventsASplitWhenANodeRestartsEmptyInAPartition(t *testing.T) {
	p := threeNodes(expectByAddress, false)
	p.rounds = [][]fault{{{kind: partitionedCrash, node: 1, lasts: 20 * time.Second}}}
	runPlan(t, p)
}

// The other two nodes are a majority of the seeds, and have not heard of the cluster.
func TestOthersWaitForANodeThatCrashesAsItCreatesTheCluster(t *testing.T) {
	t.Parallel()
	for name, downtime := range map[string]time.Duration{"restart": 100 * ms, "outage": 90 * time.Second} {
		t.Run(name, func(t *testing.T) {
			p := threeNodes(helmChart, true)
			p.afterCreation = []fault{{kind: crash, node: 1, lasts: downtime}}
			runPlan(t, p)
		})
	}
}

// The other nodes have found the cluster but are not members yet, so they give up on it after a while.
func TestOthersWaitForACreatorThatCrashesBeforeItAdmitsThem(t *testing.T) {
	p := threeNodes(composeFile, true)
	p.afterCreation = []fault{{kind: crash, node: 1, at: 400 * ms, lasts: 90 * time.Second}}
	runPlan(t, p)
}

// n3 cannot confirm its ring without a majority, so it does not announce itself as a member.
func TestEmptyNodesFindASurvivorThatHasRestarted(t *testing.T) {
	p := threeNodes(expectByName, true)
	p.rounds = [][]fault{{
		{kind: diskLoss, node: 1, lasts: 2 * time.Second},
		{kind: diskLoss, node: 2, lasts: 2 * time.Second},
		{kind: crash, node: 3, lasts: time.Second},
	}}
	runPlan(t, p)
}

// n1 has not noticed the partition when it creates the cluster.
func TestOthersWaitForANodeThatIsCutOffBeforeItCreatesTheCluster(t *testing.T) {
	p := threeNodes(composeFile, false)
	p.whileStarting = []fault{{kind: partition, node: 1, at: 5 * time.Second, lasts: 20 * time.Second}}
	runPlan(t, p)
}
