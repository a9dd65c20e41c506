package formation

import (
	"fmt"
	"net/netip"

	"github.com/thunderdb/thunderdb/server/assembly"
)

// deployment is a way in which users start their nodes.
type deployment string

const (
	// firstNode is as in the README: n1 has no flags, and the others join it.
	firstNode deployment = "first node"
	// firstNodeByName is like firstNode, but the others join n1 by its DNS name, as containers do.
	firstNodeByName deployment = "first node, by name"
	// firstNodeChain is like firstNode, but each node joins the one before it, by its DNS name.
	firstNodeChain deployment = "first node, chain"
	// expectByName is as in docs/reference/networks.md: --bootstrap-expect counts all nodes, and one DNS name lists them.
	expectByName deployment = "expect, by name"
	// expectMajority is like expectByName, but --bootstrap-expect counts only a majority of the nodes.
	expectMajority deployment = "expect a majority"
	// expectByAddress is as in docs/operate/deploy.md: the first three nodes are the seeds, and have --bootstrap-expect.
	expectByAddress deployment = "expect, by address"
	// helmChart has the names of the first three pods as seeds, and --bootstrap-expect 2. A pod that restarts
	// gets a new address.
	helmChart deployment = "Helm chart"
	// composeFile has the names of the first three nodes as seeds, and --bootstrap on those.
	composeFile deployment = "Compose file"
	// bootstrapByName has --bootstrap, and one DNS name that lists all nodes.
	bootstrapByName deployment = "bootstrap, by name"
)

// serviceName is the DNS name that lists all nodes.
const serviceName = "db"

// nodeName returns the name of a node, which is also its DNS name. Nodes are numbered from 1.
func nodeName(node int) string { return fmt.Sprint("n", node) }

// nodeIP returns a node's address after it has changed so many times. The range is reserved for documentation.
func nodeIP(node, changes int) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 0, 2, byte(10*changes + node)})
}

// hasFirstNode reports whether n1 has no seeds.
func (d deployment) hasFirstNode() bool {
	return d == firstNode || d == firstNodeByName || d == firstNodeChain
}

// join returns the flags of a node in a cluster of the given size.
func (d deployment) join(node, size int) assembly.Join {
	var seedNames, seedIPs []string
	for i := range min(3, size) {
		seedNames = append(seedNames, nodeName(i+1))
		seedIPs = append(seedIPs, nodeIP(i+1, 0).String())
	}
	isSeed := node <= len(seedNames)
	switch {
	case node == 1 && d.hasFirstNode():
		return assembly.Join{}
	case d == firstNode:
		return assembly.Join{Seeds: seedIPs[:1]}
	case d == firstNodeByName:
		return assembly.Join{Seeds: seedNames[:1]}
	case d == firstNodeChain:
		return assembly.Join{Seeds: []string{nodeName(node - 1)}}
	case d == expectByName:
		return assembly.Join{Seeds: []string{serviceName}, Expect: size}
	case d == expectMajority:
		return assembly.Join{Seeds: []string{serviceName}, Expect: size/2 + 1}
	case d == expectByAddress && isSeed:
		return assembly.Join{Seeds: seedIPs, Expect: len(seedIPs)}
	case d == expectByAddress:
		return assembly.Join{Seeds: seedIPs}
	case d == helmChart:
		return assembly.Join{Seeds: seedNames, Expect: 2}
	case d == composeFile:
		return assembly.Join{Seeds: seedNames, Bootstrap: isSeed}
	case d == bootstrapByName:
		return assembly.Join{Seeds: []string{serviceName}, Bootstrap: true}
	}
	panic("unknown deployment " + d)
}
