package formation

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

const ms = time.Millisecond

// plan is everything that is decided before a run starts.
type plan struct {
	deployment deployment
	nodes      []nodePlan
	// newAddresses gives a node another IP address at each restart; see changesAddress.
	newAddresses bool
	// datagramLoss is the share of all datagrams that is lost throughout the run.
	datagramLoss float64
	// whileStarting holds faults whose times count from the start of the run.
	whileStarting []fault
	// afterCreation holds faults whose times count from the creation of the first cluster.
	afterCreation []fault
	// rounds holds groups of faults. Each group starts when all nodes are ready.
	rounds [][]fault
	// forbidsAnySplit makes the splits that the documentation warns of fail the test too.
	forbidsAnySplit bool
}

// changesAddress reports whether a node gets another IP address at each restart. An address in --join is static.
func (p *plan) changesAddress(node int) bool {
	seeds := p.deployment.join(len(p.nodes), len(p.nodes)).Seeds
	isStatic := slices.Contains(seeds, nodeIP(node, 0).String())
	return p.deployment == helmChart || p.newAddresses && !isStatic
}

// nodePlan describes one node and its machine.
type nodePlan struct {
	startsAt time.Duration
	durable  bool
	// listedAfter is how long DNS takes to list the node after each start.
	listedAfter time.Duration
	// resolver applies for resolverFaultsLast. After that, only its TTL remains.
	resolver simnet.Resolver
}

// resolverFaultsLast and the largest TTL add up to less than the minute for which --bootstrap tolerates wrong answers.
const resolverFaultsLast = 20 * time.Second

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// upTo returns a duration from 0 to one of the limits.
func upTo(random *rand.Rand, limits ...time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(oneOf(random, limits...)) + 1)).Truncate(ms)
}

// drawPlan enables only some kinds of trouble in each plan, so that one kind does not hide the effects of another.
func drawPlan(seed uint64) plan {
	random := rand.New(rand.NewPCG(seed, 2))
	p := plan{
		deployment:   oneOf(random, firstNode, firstNode, firstNodeByName, firstNodeChain, expectByName, expectByName, expectMajority, expectByAddress, helmChart, composeFile, bootstrapByName),
		nodes:        drawNodes(random, oneOf(random, 2, 3, 3, 3, 3, 4, 5)),
		datagramLoss: oneOf(random, 0, 0, 0, 0.1, 0.3, 1),
	}
	var lastStart time.Duration
	for _, n := range p.nodes {
		lastStart = max(lastStart, n.startsAt)
	}
	p.whileStarting = drawFaults(random, oneOf(random, 0, 0, 1, 2), len(p.nodes), lastStart+7*time.Second)
	p.afterCreation = drawFaults(random, oneOf(random, 0, 0, 1), len(p.nodes), oneOf(random, 50*ms, time.Second, 3*time.Second))
	for range oneOf(random, 1, 1, 2) {
		p.rounds = append(p.rounds, drawFaults(random, oneOf(random, 1, 1, 1, 2, 3), len(p.nodes), oneOf(random, 100*ms, 5*time.Second)))
	}
	if p.deployment.hasFirstNode() { // Only such a node depends on calls to find its cluster again.
		restart := fault{kind: oneOf(random, diskLoss, terminate), node: 1, at: upTo(random, 3*time.Second), lasts: upTo(random, time.Second, 15*time.Second)}
		p.rounds = append(p.rounds, []fault{restart})
	}
	p.newAddresses = oneOf(random, false, true)
	switch random.IntN(8) {
	case 0:
		p.afterCreation = drawMassRestart(random, len(p.nodes))
	case 1, 2:
		p.rounds[0] = drawMassRestart(random, len(p.nodes))
	}
	return p
}

// drawMassRestart returns a restart of all nodes, or of all but the last, in which some may lose their disks.
func drawMassRestart(random *rand.Rand, nodes int) []fault {
	kind := oneOf(random, crash, powerCut, terminate)
	period := oneOf(random, 0, 500*ms, 5*time.Second)
	lostDisks := oneOf(random, 0, random.IntN(nodes))
	faults := make([]fault, oneOf(random, nodes, nodes, nodes-1))
	for i := range faults {
		faults[i] = fault{kind: kind, node: i + 1, at: upTo(random, period), lasts: 10*ms + upTo(random, time.Second, 20*time.Second)}
		if i < lostDisks {
			faults[i].kind = diskLoss
		}
	}
	return faults
}

func drawNodes(random *rand.Rand, count int) []nodePlan {
	startSpread := oneOf(random, 10*ms, time.Second, 10*time.Second)
	durableShare := oneOf(random, 0, 0, 1, 1, 0.5)
	listingLag := oneOf(random, 0, 2*time.Second, 15*time.Second)
	resolver := simnet.Resolver{
		Delay: oneOf(random, ms, ms, 300*ms, 6*time.Second),
		TTL:   oneOf(random, 0, 0, 5*time.Second, 30*time.Second),
		Omit:  oneOf(random, 0, 0, 0.4),
	}
	nodes := make([]nodePlan, count)
	for i := range nodes {
		nodes[i] = nodePlan{
			startsAt:    upTo(random, startSpread),
			durable:     random.Float64() < durableShare,
			listedAfter: upTo(random, listingLag),
			resolver:    resolver,
		}
		nodes[i].resolver.Delay = upTo(random, resolver.Delay)
	}
	return nodes
}

// drawFaults returns faults that begin within a period. Most hit n1, which is the seed or the node that bootstraps.
func drawFaults(random *rand.Rand, count, nodes int, period time.Duration) []fault {
	faults := make([]fault, count)
	for i := range faults {
		faults[i] = fault{
			kind:  oneOf(random, crash, crash, powerCut, terminate, terminate, diskLoss, partition, partitionedCrash, pause),
			node:  oneOf(random, 1, 1+random.IntN(nodes)),
			at:    upTo(random, period),
			lasts: 10*ms + upTo(random, 300*ms, 5*time.Second, 20*time.Second),
		}
	}
	return faults
}
