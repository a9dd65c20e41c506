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

// Giving up replaces their memory stores, but not what they know of the creator.
func TestMemoryNodesWaitForADiskCreatorAfterTheyGiveUpJoining(t *testing.T) {
	p := threeNodes(composeFile, false)
	p.nodes[0].durable = true
	p.afterCreation = []fault{{kind: crash, node: 1, at: 400 * ms, lasts: 90 * time.Second}}
	runPlan(t, p)
}

// The first node has followed a call, and is cut off before it is admitted.
func TestCalledFirstNodeWaitsOutALongPartition(t *testing.T) {
	p := threeNodes(firstNodeByName, false)
	p.newAddresses = true
	p.rounds = [][]fault{{
		{kind: crash, node: 1, lasts: 10 * ms},
		{kind: partition, node: 1, at: time.Second, lasts: 100 * time.Second},
	}}
	runPlan(t, p)
}

// n3 cannot confirm its ring without a majority, so it does not announce itself as a member.
func TestEmptyNodesFindASurvivorThatHasRestarted(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]deployment{"expect all": expectByName, "expect two": helmChart, "bootstrap": composeFile} {
		t.Run(name, func(t *testing.T) {
			p := threeNodes(d, true)
			p.rounds = [][]fault{{
				{kind: diskLoss, node: 1, lasts: 2 * time.Second},
				{kind: diskLoss, node: 2, lasts: 2 * time.Second},
				{kind: crash, node: 3, lasts: time.Second},
			}}
			runPlan(t, p)
		})
	}
}

// n1 has not noticed the partition when it creates the cluster.
func TestOthersWaitForANodeThatIsCutOffBeforeItCreatesTheCluster(t *testing.T) {
	p := threeNodes(composeFile, false)
	p.whileStarting = []fault{{kind: partition, node: 1, at: 5 * time.Second, lasts: 20 * time.Second}}
	runPlan(t, p)
}

// DNS lists the new address only as the node starts.
func TestFirstNodeRejoinsFromANewAddress(t *testing.T) {
	t.Parallel()
	for _, kind := range []faultKind{crash, terminate} {
		t.Run(string(kind), func(t *testing.T) {
			p := threeNodes(firstNodeByName, false)
			p.newAddresses = true
			for _, node := range []int{1, 2, 3, 1} {
				p.rounds = append(p.rounds, []fault{{kind: kind, node: node, lasts: 10 * ms}})
			}
			runPlan(t, p)
		})
	}
}

// Only n2 has the DNS name of n1 as its seed, and n2 is down when n1 returns.
func TestMembersShareTheDNSNameOfTheFirstNode(t *testing.T) {
	p := threeNodes(firstNodeChain, true)
	p.newAddresses = true
	p.rounds = [][]fault{{
		{kind: crash, node: 2, at: 30 * time.Second, lasts: 20 * time.Second},
		{kind: diskLoss, node: 1, at: 30 * time.Second, lasts: time.Second},
	}}
	runPlan(t, p)
}

// n2 cannot confirm its ring, so n3 is not admitted. It is the only seed of n4, whose new address nobody knows.
func TestJoiningNodeLeadsOthersToADiskSurvivor(t *testing.T) {
	p := threeNodes(firstNodeChain, false)
	p.nodes = []nodePlan{{}, {durable: true}, {}, {}}
	p.newAddresses = true
	p.rounds = [][]fault{{
		{kind: crash, node: 1, lasts: 2 * time.Second},
		{kind: crash, node: 2, lasts: time.Second},
		{kind: crash, node: 3, lasts: 2 * time.Second},
		{kind: crash, node: 4, lasts: 2 * time.Second},
	}}
	runPlan(t, p)
}

func TestEmptySeedsRejoinASurvivorThatIsNotASeed(t *testing.T) {
	p := threeNodes(helmChart, false)
	p.nodes = append(p.nodes, nodePlan{})
	p.rounds = [][]fault{{
		{kind: crash, node: 1, lasts: time.Second},
		{kind: crash, node: 2, lasts: time.Second},
		{kind: crash, node: 3, lasts: time.Second},
	}}
	runPlan(t, p)
}

func TestSeedsRememberTheCreatorAfterAPowerCut(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]time.Duration{"at once": 0, "while they join": 400 * ms} {
		t.Run(name, func(t *testing.T) {
			p := threeNodes(helmChart, true)
			p.afterCreation = []fault{
				{kind: powerCut, node: 1, at: at, lasts: 90 * time.Second},
				{kind: powerCut, node: 2, at: at, lasts: time.Second},
				{kind: powerCut, node: 3, at: at, lasts: time.Second},
			}
			runPlan(t, p)
		})
	}
}

// n1 returns in time to find the old cluster, whose last member then restarts too.
func TestMemoryClusterFormsAgainAfterAFullRestart(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]deployment{"first node": firstNodeByName, "seeds": helmChart} {
		t.Run(name, func(t *testing.T) {
			p := threeNodes(d, false)
			p.newAddresses = true
			p.rounds = [][]fault{{
				{kind: crash, node: 1, lasts: 100 * ms},
				{kind: crash, node: 2, lasts: 5 * time.Second},
				{kind: crash, node: 3, at: 3 * time.Second, lasts: time.Second},
			}}
			runPlan(t, p)
		})
	}
}
