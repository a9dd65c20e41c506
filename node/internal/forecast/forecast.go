// Package forecast estimates the result of a topology change: what each node receives, how full it gets, and which
// failures the cluster then tolerates. Its functions are pure.
//
// A change fits unless a store is known to lack the space:
//
//  1. A member receives all of its new partitions before it deletes any, so its peak counts.
//  2. An [Allowance] says how far a transfer may fill each store.
//  3. Stores on one file system share its free space.
//  4. A store that evicts keys, has no known size or does not answer is never short of space.
//  5. Nor is one that gets nothing beyond what a rebalance in progress already brings it.
package forecast

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// Verdict says whether a node has the space for a change.
type Verdict string

// The verdicts, as the HTTP API reports them.
const (
	Fits    Verdict = "fits"
	Tight   Verdict = "tight" // It fits, but not with a quarter more data.
	Short   Verdict = "short"
	Evicts  Verdict = "evicts"
	Unknown Verdict = "unknown"
)

// Node is the effect of a change on one node. Sizes are estimates in bytes.
type Node struct {
	ring.Member
	// HeldBefore and HeldAfter count the partitions that it is a replica of, and Gained the new ones.
	HeldBefore, HeldAfter, Gained int
	// Receives is the space that its new partitions take, and Frees that of the partitions that it drops.
	Receives, Frees int64
	// Needs is Receives for all nodes on its file system, and Available is the most that they may receive.
	Needs, Available int64
	// Used, Peak and Final are how much of Total is taken before, during and after the change. All are 0 if unknown.
	Used, Peak, Final, Total int64
	Verdict                  Verdict
}

// Forecast is the effect of a change.
type Forecast struct {
	// Nodes has the members of the new ring, and then those that leave.
	Nodes []Node
	// Before and After are the failures that the cluster tolerates with all members up.
	Before, After Tolerance
	// Warnings describes what is unwise about the result, other than a lack of space.
	Warnings []string
}

// Rings describes a topology change.
type Rings struct {
	// Read is the ring whose replicas have the data. Newest differs from it during a rebalance.
	Read, Newest, Next *ring.Ring
}

// New forecasts a change.
func New(rings Rings, stores Stores) Forecast {
	f := Forecast{Nodes: transfers(rings, stores), Before: toleranceOf(rings.Read), After: toleranceOf(rings.Next)}
	for i, n := range f.Nodes {
		store, _ := stores.of(n.Member)
		f.Nodes[i].Receives = max(0, n.Receives-store.Received)
	}
	isCache := rings.Next.Record().Cache
	for i := range f.Nodes {
		n := &f.Nodes[i]
		store, _ := stores.of(n.Member)
		store.Evicts = store.Evicts || isCache
		n.fill(&store, sharingSpace(n, f.Nodes, stores), AllowanceOf(n.Storage, rings.Read, rings.Next))
		n.Verdict = n.verdict(&store, gains(n.Member, rings.Newest, rings.Next))
	}
	f.Warnings = f.warnings(rings.Next)
	return f
}

// RebalanceSize returns how much a rebalance copies in all, including what has already arrived.
func RebalanceSize(from, to *ring.Ring, stores Stores) int64 {
	return Sum(transfers(Rings{Read: from, Next: to}, stores)).Receives
}

// transfers returns the nodes of a change, with what they receive and drop.
func transfers(rings Rings, stores Stores) []Node {
	members := slices.Clone(rings.Next.Members())
	for _, m := range rings.Read.Members() {
		if rings.Next.Index(m.Name) < 0 {
			members = append(members, m)
		}
	}
	sizes := map[sizing.Medium][]float64{}
	nodes := make([]Node, len(members))
	for i, m := range members {
		store, _ := stores.of(m)
		if sizes[store.Medium] == nil {
			sizes[store.Medium] = stores.partitionSizes(rings.Read, store.Medium)
		}
		nodes[i] = transfer(m, rings, sizes[store.Medium])
	}
	return nodes
}

func transfer(m ring.Member, rings Rings, sizes []float64) Node {
	n := Node{Member: m}
	before := rings.Read.IndexOf(m.Storage)
	after := rings.Next.IndexOf(m.Storage)
	var receives, frees float64
	for p, size := range sizes {
		held := rings.Read.Holds(p, before)
		holds := rings.Next.Holds(p, after)
		switch {
		case held && holds:
			n.HeldBefore++
			n.HeldAfter++
		case held:
			n.HeldBefore++
			frees += size
		case holds:
			n.HeldAfter++
			n.Gained++
			receives += size
		}
	}
	n.Receives = int64(receives)
	n.Frees = int64(frees)
	return n
}

// gains reports whether a member holds any partition in one ring that it does not hold in an earlier one.
func gains(m ring.Member, from, to *ring.Ring) bool {
	before := from.IndexOf(m.Storage)
	after := to.IndexOf(m.Storage)
	for p := range to.Partitions() {
		if to.Holds(p, after) && !from.Holds(p, before) {
			return true
		}
	}
	return false
}

// sharingSpace returns the nodes whose stores take from the same free space as that of n, including n.
func sharingSpace(n *Node, all []Node, stores Stores) []*Node {
	own, _ := stores.of(n.Member)
	if own.Device == "" {
		return []*Node{n}
	}
	var sharing []*Node
	var data int64
	for i := range all {
		if store, _ := stores.of(all[i].Member); store.Device == own.Device {
			sharing = append(sharing, &all[i])
			data += store.Data
		}
	}
	// Directories with quotas are on one device, but each counts only its own files as used.
	if used := own.Total - own.Free; used < data*3/4 {
		return []*Node{n}
	}
	return sharing
}

// fill sets how full the node's store gets, and how much it may receive.
func (n *Node) fill(store *Store, sharing []*Node, limit Allowance) {
	var freed int64
	for _, other := range sharing {
		n.Needs += other.Receives
		freed += other.Frees
	}
	if store.Total == 0 {
		return
	}
	overhead := min(store.Overhead, n.Receives)
	n.Available = max(0, store.available(limit)-overhead)
	n.Total = store.Total
	n.Used = store.Total - store.Free
	n.Peak = n.Used + n.Needs + overhead
	n.Final = max(0, n.Peak-freed)
}

func (n *Node) verdict(store *Store, gains bool) Verdict {
	bounded := store.Total > 0
	switch {
	case !gains:
		return Fits
	case store.Evicts:
		return Evicts
	case bounded && n.Needs > n.Available:
		return Short
	case store.MissesWrites, bounded && n.Needs+n.Needs/4 > store.Free:
		return Tight
	case !bounded:
		return Unknown
	}
	return Fits
}

// With returns the nodes that have one of the verdicts.
func (f *Forecast) With(verdicts ...Verdict) []Node {
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool { return !slices.Contains(verdicts, n.Verdict) })
}

// Names returns the names of nodes.
func Names(nodes []Node) []string {
	names := make([]string, len(nodes))
	for i := range nodes {
		names[i] = nodes[i].Name
	}
	return names
}

// Total is what a change moves in the whole cluster.
type Total struct {
	// Gained and Dropped count the partition replicas that are created and deleted. Receives and Frees are their sizes.
	Gained, Dropped int
	Receives, Frees int64
}

// Sum adds up what nodes receive and drop.
func Sum(nodes []Node) Total {
	var total Total
	for _, n := range nodes {
		total.Gained += n.Gained
		total.Dropped += n.HeldBefore + n.Gained - n.HeldAfter
		total.Receives += n.Receives
		total.Frees += n.Frees
	}
	return total
}

// Shortage is the error for a change that does not fit. It matches [kv.ErrFull].
type Shortage struct {
	// Nodes names the nodes that lack space.
	Nodes []string `json:"nodes"`
	// Figures says what the first few of them need and have.
	Figures string `json:"figures"`
}

func (s *Shortage) Error() string { return "the change does not fit: " + s.Figures }
func (s *Shortage) Unwrap() error { return kv.ErrFull }

// Shortage returns nil if the change fits.
func (f *Forecast) Shortage() *Shortage {
	const listed = 4
	short := f.With(Short)
	if len(short) == 0 {
		return nil
	}
	var figures []string
	for _, n := range short[:min(listed, len(short))] {
		figures = append(figures, n.figures())
	}
	if len(short) > listed {
		figures = append(figures, fmt.Sprintf("%d nodes lack space in all", len(short)))
	}
	return &Shortage{Nodes: Names(short), Figures: strings.Join(figures, "; ")}
}

// figures says what a node that is short of space needs and has.
func (n *Node) figures() string {
	subject := n.Name
	if n.Needs > n.Receives {
		subject = "the shared disk of " + n.Name
	}
	needs := humanize.IBytes(uint64(n.Needs))
	available := humanize.IBytes(uint64(n.Available))
	if needs == available { // Rounding hides the difference.
		available = humanize.IBytes(uint64(n.Needs-n.Available)) + " less"
	}
	return fmt.Sprintf("%s would receive about %s and has space for %s", subject, needs, available)
}
