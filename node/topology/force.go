package topology

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
)

// forceByFirst delegates a forced removal to the first member that is up. A forced removal involves no vote. If
// several nodes each carried one out, for example because a script asked them all, each would start its own
// generation and the cluster would split.
func (k *Keeper) forceByFirst(ctx context.Context, name string, opts ChangeOptions) error {
	if _, err := k.gatherKnowledge(ctx); err != nil {
		return err
	}
	if first := k.firstUp(); first != k.cfg.Name {
		return k.request(ctx, first, changeQuestion{Forget: name, Force: true}, opts)
	}
	return k.force(ctx, name)
}

// force force-removes all members that are down, provided that the named node is still a member. This node
// adopts the new generation last, because afterward it can no longer talk to nodes of the old one.
func (k *Keeper) force(ctx context.Context, name string) error {
	if err := k.proposing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer k.proposing.Release(1)
	m, there := find(k.State(), name)
	nodes := k.nodes(k.State(), k.pool.View())
	hasReturned := nodes.Regrouping && nodes.MayBeUp(m)
	if !there || hasReturned {
		return nil // An earlier call did the removal, and gossip may not have rediscovered all survivors yet.
	}
	view, err := k.gatherKnowledge(ctx)
	if err != nil {
		return err
	}
	s := k.State()
	p, err := k.plan(ctx, s, view, planner.Force{Generation: nextGeneration(s.Cluster())})
	if err != nil {
		return err
	}
	record := p.Record
	in := k.knowledge()
	in.Records = append(slices.Clone(s.hardState.Records), record)
	k.logger.Warn("force-removing the members that are down", "version", record.Version,
		"cluster", record.Cluster, "members", len(record.Members))
	// Once other nodes have adopted the record, this node must adopt it too, even if the caller has stopped
	// waiting.
	ctx = context.WithoutCancel(ctx)
	err = k.spreadForce(ctx, view, &in)
	if uerr := k.update(ctx, func(h *hardState) error { return h.merge(&in) }); uerr != nil {
		return uerr
	}
	if err != nil {
		return fmt.Errorf("cannot notify all members of the forced removal: %w", err)
	}
	return nil
}

// gatherKnowledge exchanges ring state with all other nodes that are up, and returns the gossip view that it
// used. It retries until all of them answer, because a node that has just failed appears up until gossip
// notices.
func (k *Keeper) gatherKnowledge(ctx context.Context) (*membership.View, error) {
	for failures := 0; ; {
		view := k.pool.View()
		err := errors.Join(each(ctx, k.reachable(view), k.Refresh)...)
		if err == nil || ctx.Err() != nil {
			return view, err
		}
		k.pause(ctx, &failures)
	}
}

// spreadForce sends the new generation to all nodes that are up. That includes nodes that gossip shows as still
// joining: one may have become bound to the old generation since, and could then never learn the new one.
func (k *Keeper) spreadForce(ctx context.Context, view *membership.View, in *Knowledge) error {
	required := k.mustLearn(view, in)
	notify := func(ctx context.Context, n membership.Node) error {
		switch {
		case slices.Contains(required, n.Name):
			return k.sendForce(ctx, n.Name, in)
		case n.Name != k.cfg.Name && planner.Up(n):
			ctx, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			_, _ = askNode(ctx, k, n.Name, askForce, *in) // The generation does not need this node.
		}
		return nil
	}
	return errors.Join(each(ctx, view.Nodes(), notify)...)
}

// mustLearn returns the nodes that must receive the record of a forced removal: the other running nodes of this
// cluster, and any running nodes that the new generation admits.
func (k *Keeper) mustLearn(view *membership.View, in *Knowledge) []string {
	names := k.reachable(view)
	nodes := k.nodes(k.State(), view)
	for _, m := range in.Records[len(in.Records)-1].Members {
		if m.Name != k.cfg.Name && nodes.IsUp(m) && !slices.Contains(names, m.Name) {
			names = append(names, m.Name)
		}
	}
	return names
}

// sendForce sends the new generation to a node, with up to three attempts. A node that adopts it immediately
// leaves this node's generation, so its reply may be lost. Its disappearance from gossip therefore counts as
// success.
func (k *Keeper) sendForce(ctx context.Context, name string, in *Knowledge) error {
	var err error
	for failures := 0; failures < 3; {
		if _, err = askNode(ctx, k, name, askForce, *in); err == nil || ctx.Err() != nil {
			return err
		}
		k.pause(ctx, &failures)
		if !slices.Contains(k.mustLearn(k.pool.View(), in), name) {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", name, err)
}

// successor returns the ID of a later generation of this cluster that gossip has encountered, or "". If there
// is one, this node has either been force-removed, or is about to receive the new generation's record.
func (k *Keeper) successor(s *State) string {
	for _, cluster := range k.pool.View().Foreign() {
		if cluster != s.Cluster() && follows(s.Cluster(), cluster) {
			return cluster
		}
	}
	return ""
}

// reachable returns the other nodes of this cluster that are up. That includes members that gossip still shows
// as joining, because they will be in the next generation and must receive its record.
func (k *Keeper) reachable(view *membership.View) []string {
	var out []string
	h := k.hardState()
	for _, n := range view.Nodes() {
		if n.Name != k.cfg.Name && planner.Up(n) && (n.Cluster == h.newest().Cluster || h.isMember(n.Storage)) {
			out = append(out, n.Name)
		}
	}
	return out
}

// A cluster ID starts as a random string chosen at bootstrap, such as "1f". Each forced removal begins a new
// generation. The ID then has a dot, the generation number, and a random tag for each forced removal so far, as
// in "1f.3-aa-bb". If two parts of a cluster force-remove each other, they get different tags, and are separate
// clusters from then on.

// generation is a parsed cluster ID.
type generation struct {
	base   string   // the random string chosen at bootstrap
	number int      // starts at 1; 0 for a malformed ID, which is the successor of no other
	tags   []string // the random tags of the most recent generations, oldest first
}

func generationOf(cluster string) generation {
	base, rest, found := strings.Cut(cluster, ".")
	if !found {
		return generation{base: base, number: 1}
	}
	parts := strings.Split(rest, "-")
	number, _ := strconv.Atoi(parts[0])
	return generation{base: base, number: number, tags: parts[1:]}
}

func (g generation) String() string {
	return fmt.Sprintf("%s.%d-%s", g.base, g.number, strings.Join(g.tags, "-"))
}

// tag returns the random tag of the generation with the given number, or "" if the ID does not contain it.
func (g generation) tag(number int) string {
	at := len(g.tags) - 1 - (g.number - number)
	if at < 0 || at >= len(g.tags) {
		return ""
	}
	return g.tags[at]
}

// nextGeneration returns the cluster ID for the next generation. It drops the oldest tags if the ID would be
// too long.
func nextGeneration(cluster string) string {
	g := generationOf(cluster)
	g.number++
	g.tags = append(g.tags, randomHex(3))
	for len(g.String()) > membership.MaxCluster && len(g.tags) > 1 {
		g.tags = g.tags[1:]
	}
	return g.String()
}

// SameLineage reports whether one of two cluster IDs is the other, or a later generation of it. At
// most one of two such clusters serves, once their nodes have met.
func SameLineage(a, b string) bool { return follows(a, b) || follows(b, a) }

// follows reports whether cluster b is a, or a later generation of it.
func follows(a, b string) bool {
	if a == b {
		return true
	}
	from := generationOf(a)
	to := generationOf(b)
	if from.base != to.base || from.number >= to.number {
		return false
	}
	known := to.tag(from.number)
	return known == "" || known == from.tag(from.number)
}

// randomHex returns n random bytes in hexadecimal.
func randomHex(n int) string {
	id := make([]byte, n)
	_, _ = rand.Read(id) // crypto/rand.Read never returns an error.
	return hex.EncodeToString(id)
}
