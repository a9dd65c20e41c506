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

// forceByFirst has the first member that is up give up those that are down. Nobody votes on
// that. If several nodes were asked at once, as by a script, each would begin a generation of
// its own, and they would be strangers to each other.
func (k *Keeper) forceByFirst(ctx context.Context, name string) error {
	if _, err := k.gatherKnowledge(ctx); err != nil {
		return err
	}
	if first := k.firstUp(); first != k.cfg.Name {
		return k.request(ctx, first, changeQuestion{Forget: name, Force: true})
	}
	return k.force(ctx, name)
}

// force gives up all members that are down, if the one called name still is a member. This
// node adopts the new generation last, because it is a stranger to the old one then.
func (k *Keeper) force(ctx context.Context, name string) error {
	if err := k.proposing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer k.proposing.Release(1)
	m, there := find(k.State(), name)
	nodes := k.nodes(k.State(), k.pool.View())
	hasReturned := nodes.Regrouping && nodes.MayBeUp(m)
	if !there || hasReturned {
		return nil // another call has come first, and who is left may not be met again yet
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
	// Once others have adopted the record, this node has to as well, whoever has asked
	// for it and waits no more.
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

// gatherKnowledge learns what all other nodes know that are up, and returns who is. A node
// that has just died counts as up until gossip notices. So it tries until all have answered.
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

// spreadForce tells all nodes that are up of the new generation. That includes those that gossip shows as newcomers:
// one may have become bound to the old generation since, and could then never learn the new one.
func (k *Keeper) spreadForce(ctx context.Context, view *membership.View, in *Knowledge) error {
	required := k.mustLearn(view, in)
	tell := func(ctx context.Context, n membership.Node) error {
		switch {
		case slices.Contains(required, n.Name):
			return k.tellForce(ctx, n.Name, in)
		case n.Name != k.cfg.Name && planner.Up(n):
			ctx, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			_ = k.ask(ctx, n.Name, askForce, in, nil) // The generation does not need this node.
		}
		return nil
	}
	return errors.Join(each(ctx, view.Nodes(), tell)...)
}

// mustLearn returns the reachable nodes, and the other nodes that are up and that the new generation admits.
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

// tellForce tells a node of the new generation. The answer may not come: a node that knows it
// is a stranger at once.
func (k *Keeper) tellForce(ctx context.Context, name string, in *Knowledge) error {
	var err error
	for failures := 0; failures < 3; {
		if err = k.ask(ctx, name, askForce, in, nil); err == nil || ctx.Err() != nil {
			return err
		}
		k.pause(ctx, &failures)
		if !slices.Contains(k.mustLearn(k.pool.View(), in), name) {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", name, err)
}

// successor returns the identity of a later generation of the cluster that was met, "" if
// none was. Either this node was given up, or it will be told in a moment.
func (k *Keeper) successor(s *State) string {
	for _, cluster := range k.pool.View().Foreign() {
		if cluster != s.Cluster() && follows(s.Cluster(), cluster) {
			return cluster
		}
	}
	return ""
}

// reachable returns the other nodes of this cluster that are up. Gossip may still show a member as a
// newcomer. It stays a member of the next generation, so it has to be told.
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

// The identity of a cluster is a random text that its founder drew, such as "1f". Each time
// members are given up by force, a generation begins: its number stands after a dot, then a
// random text for it and for those before it, as in "1f.3-aa-bb". So two parts of a cluster
// that have both gone on without the other are two clusters from then on.

// generation is an identity, taken apart.
type generation struct {
	base   string   // what the founder drew
	number int      // 1 at first; 0 if the identity is none of ours: it follows nothing
	draws  []string // of the latest generations, the last one's last
}

func generationOf(cluster string) generation {
	base, rest, found := strings.Cut(cluster, ".")
	if !found {
		return generation{base: base, number: 1}
	}
	parts := strings.Split(rest, "-")
	number, _ := strconv.Atoi(parts[0])
	return generation{base: base, number: number, draws: parts[1:]}
}

func (g generation) String() string {
	return fmt.Sprintf("%s.%d-%s", g.base, g.number, strings.Join(g.draws, "-"))
}

// drawn returns what was drawn for a generation, this one or an earlier one; "" if that is
// not known any more.
func (g generation) drawn(number int) string {
	at := len(g.draws) - 1 - (g.number - number)
	if at < 0 || at >= len(g.draws) {
		return ""
	}
	return g.draws[at]
}

// nextGeneration returns the identity of the next generation of a cluster. It holds as many
// draws as there is room for.
func nextGeneration(cluster string) string {
	g := generationOf(cluster)
	g.number++
	g.draws = append(g.draws, draw(3))
	for len(g.String()) > membership.MaxCluster && len(g.draws) > 1 {
		g.draws = g.draws[1:]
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
	from, to := generationOf(a), generationOf(b)
	if from.base != to.base || from.number >= to.number {
		return false
	}
	known := to.drawn(from.number)
	return known == "" || known == from.drawn(from.number)
}

// draw returns n random bytes in hexadecimal.
func draw(n int) string {
	id := make([]byte, n)
	_, _ = rand.Read(id) // never fails: see its documentation
	return hex.EncodeToString(id)
}
