package topology

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// previewTrial compares the preview of one change with the change itself, in a random cluster.
type previewTrial struct {
	*world
	rnd     *rand.Rand
	members []string
	// free is the space of each store, by name. It is nil while the cluster forms, and is guarded by world.mu.
	free map[string]int64
}

func newPreviewTrial(w *world, seed uint64) *previewTrial {
	tr := &previewTrial{world: w, rnd: rand.New(rand.NewPCG(seed, 0))}
	w.replicas = 2 + tr.rnd.IntN(2)
	w.prepare = func(p *place) { p.keeper.MeasureWith(tr.measure) }
	for i := range 3 + tr.rnd.IntN(4) {
		tr.members = append(tr.members, fmt.Sprint("n", i+1))
	}
	w.founded(tr.members...)
	w.mu.Lock()
	defer w.mu.Unlock()
	choices := []int64{1 << 40}
	if seed%2 == 1 { // Half of the clusters have small stores.
		choices = []int64{1 << 10, 1 << 28, 1 << 29, 1 << 40, 1 << 40}
	}
	tr.free = map[string]int64{}
	for _, name := range append([]string{"new"}, tr.members...) {
		tr.free[name] = choices[tr.rnd.IntN(len(choices))]
	}
	return tr
}

func (tr *previewTrial) measure(context.Context) forecast.Stores {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	const data = 1 << 30
	stores := forecast.Stores{}
	for name, free := range tr.free {
		if p := tr.places[name]; p != nil && p.up {
			stores[name] = forecast.Store{Storage: p.storage, Data: data, Free: free, Total: data + free}
		}
	}
	return stores
}

// keeper returns the member that previews and makes the change.
func (tr *previewTrial) keeper() *Keeper { return tr.places["n1"].keeper }

func (tr *previewTrial) last() string { return tr.members[len(tr.members)-1] }

// killLast kills the last members.
func (tr *previewTrial) killLast(count int) {
	for _, name := range tr.members[len(tr.members)-count:] {
		tr.kill(name)
	}
}

// startWaiting starts a node, and returns before any member can have admitted it.
func (tr *previewTrial) startWaiting(name string) {
	tr.start(name, false)
	tr.pass(time.Millisecond)
}

// stall begins a rebalance that n1 never syncs.
func (tr *previewTrial) stall() {
	tr.places["n1"].data.blocks(true)
	if err := tr.keeper().SetLayout(tr.t.Context(), ring.Scattered, ChangeOptions{IgnoreSpace: true}); err != nil {
		tr.t.Fatal(err)
	}
	tr.pass(time.Second)
}

// disturb sometimes begins a rebalance, and then kills members: usually the given number.
func (tr *previewTrial) disturb(down int) {
	if tr.rnd.IntN(4) == 0 {
		tr.stall()
	}
	if tr.rnd.IntN(3) == 0 {
		down = tr.rnd.IntN(len(tr.members))
	}
	tr.killLast(down)
}

// awaitAutomatic waits for the change that the cluster starts itself, and returns its rejection.
func (tr *previewTrial) awaitAutomatic(ctx context.Context) error {
	k := tr.keeper()
	for before := k.State().Version(); k.State().Version() == before && sleep.For(ctx, tick); {
		if rejections := k.Rejections(); len(rejections) > 0 {
			return &rejections[0].Shortage
		}
	}
	return nil
}

// compare checks an operator's preview against a command.
func (tr *previewTrial) compare(in Intent, command func(context.Context) error) {
	shown, refusal := tr.keeper().Preview(tr.t.Context(), in)
	tr.verify(in.preview(tr.keeper().cfg.Storage), shown, refusal, command)
}

// compareIntent is compare for the intents that operators cannot preview.
func (tr *previewTrial) compareIntent(intent planner.Intent, command func(context.Context) error) {
	k := tr.keeper()
	p, refusal := k.plan(tr.t.Context(), k.State(), k.pool.View(), planner.Preview{Of: intent})
	if refusal == nil && p.Empty() {
		refusal = p.Rejections[0].Shortage
	}
	tr.verify(planner.Preview{Of: intent}, p.Forecast, refusal, command)
}

// verify runs a command. It must end with the preview's refusal, or else decide the record that the preview has shown.
func (tr *previewTrial) verify(preview planner.Preview, shown forecast.Forecast, refusal error, command func(context.Context) error) {
	t := tr.t
	k := tr.keeper()
	before := k.State()
	stores := tr.measure(t.Context())
	planned, _ := k.plan(t.Context(), before, k.pool.View(), preview)
	if planned.Refusal != nil {
		refusal = nameMember(preview.Of, shown.Shortage())
	}
	if err := tr.in(command); fmt.Sprint(err) != fmt.Sprint(refusal) {
		t.Fatalf("the command returns %v, and its preview %v", err, refusal)
	}
	cluster := k.State().Cluster()
	decided, changed := tr.decided[fmt.Sprint(cluster, " ", before.Version()+1)]
	if refusal != nil || planned.Empty() {
		t.Logf("no change: %v", refusal)
		if changed {
			t.Fatalf("the preview has no change, but %+v was decided", decided)
		}
		return
	}
	planned.Record.Cluster = cluster // The ID of a new generation is random.
	if !sameRecord(&planned.Record, &decided) {
		t.Fatalf("previewed %+v\ndecided %+v", planned.Record, decided)
	}
	actual := forecast.New(forecast.Rings{Read: before.Read, Newest: before.Ring, Next: made(t, decided)[0]}, stores)
	if !slices.Equal(shown.Nodes, actual.Nodes) {
		t.Errorf("the preview shows %+v\nthe record moves %+v", shown.Nodes, actual.Nodes)
	}
}

var previewTrials = map[string]func(tr *previewTrial){
	"replicas": func(tr *previewTrial) {
		tr.disturb(0)
		replicas := 1 + tr.rnd.IntN(MaxReplicas+1)
		tr.compare(Intent{Replicas: replicas}, func(ctx context.Context) error { return tr.keeper().SetReplicas(ctx, replicas, ChangeOptions{}) })
	},
	"layout": func(tr *previewTrial) {
		tr.disturb(0)
		tr.compare(Intent{Layout: new(ring.Scattered)}, func(ctx context.Context) error { return tr.keeper().SetLayout(ctx, ring.Scattered, ChangeOptions{}) })
	},
	"leave": func(tr *previewTrial) {
		tr.disturb(0)
		tr.compare(Intent{Leave: true}, func(ctx context.Context) error {
			if err := tr.keeper().CheckLeave(ctx, ChangeOptions{}); err != nil {
				return err
			}
			return tr.keeper().Leave(ctx, ChangeOptions{})
		})
	},
	"forget": func(tr *previewTrial) {
		tr.disturb(1)
		tr.compare(Intent{Forget: tr.last()}, func(ctx context.Context) error { return tr.keeper().Forget(ctx, tr.last(), false, ChangeOptions{}) })
	},
	"force": func(tr *previewTrial) {
		tr.disturb(2)
		if tr.rnd.IntN(3) > 0 {
			tr.startWaiting("new")
		}
		tr.compare(Intent{Forget: tr.last(), Force: true}, func(ctx context.Context) error { return tr.keeper().Forget(ctx, tr.last(), true, ChangeOptions{}) })
	},
	"replace": func(tr *previewTrial) {
		tr.disturb(1)
		tr.startWaiting("new")
		tr.compare(Intent{Forget: tr.last(), Nodes: []NodeIntent{{Name: "new"}}}, func(ctx context.Context) error {
			return tr.keeper().request(ctx, "n1", changeQuestion{Forget: tr.last(), Heir: tr.places["new"].storage}, ChangeOptions{})
		})
	},
	"join": func(tr *previewTrial) {
		tr.startWaiting("new")
		if tr.rnd.IntN(2) == 0 {
			tr.leftovers = HoldLeftovers
			tr.startWaiting("quarantined")
		}
		tr.compare(Intent{}, tr.awaitAutomatic)
	},
	"new store": func(tr *previewTrial) {
		tr.killLast(1)
		tr.startWaiting(tr.last())
		tr.compare(Intent{}, tr.awaitAutomatic)
	},
	"weights and zones": func(tr *previewTrial) {
		var in Intent
		for _, name := range tr.members[tr.rnd.IntN(2):] {
			in.Nodes = append(in.Nodes, NodeIntent{Name: name, Weight: 2 + tr.rnd.IntN(3), Zone: new(fmt.Sprint("z", tr.rnd.IntN(3)))})
		}
		tr.compare(in, func(ctx context.Context) error {
			for _, n := range in.Nodes {
				tr.places[n.Name].Update(func(meta *membership.NodeMeta) {
					meta.Weight = n.Weight
					meta.Zone = *n.Zone
				})
			}
			return tr.awaitAutomatic(ctx)
		})
	},
	"cancel": func(tr *previewTrial) {
		if tr.rnd.IntN(4) > 0 {
			tr.stall()
		}
		tr.killLast(tr.rnd.IntN(3))
		tr.compareIntent(planner.Cancel{Version: tr.state("n1").Version()}, func(ctx context.Context) error {
			_, err := tr.keeper().Cancel(ctx)
			return err
		})
	},
	"supersede": func(tr *previewTrial) {
		tr.stall()
		tr.keeper().syncing.Store(&syncResult{version: tr.state("n1").Version(), err: kv.ErrFull})
		tr.startWaiting("new")
		joining := ring.Member{Name: "new", Storage: tr.places["new"].storage, Weight: 1}
		tr.compareIntent(planner.Supersede{Join: []ring.Member{joining}}, tr.awaitAutomatic)
	},
	"exit": func(tr *previewTrial) {
		said := tr.places[tr.last()].keeper.knowledge()
		tr.compareIntent(planner.Exit{Storage: said.Storage}, func(ctx context.Context) error {
			refused, err := tr.keeper().exits.answerRemoval(ctx, said)
			if refused.Code != "" {
				return &refused
			}
			return err
		})
	},
}

func TestPreviewEqualsTheProposedRecord(t *testing.T) {
	t.Parallel()
	for kind, trial := range previewTrials {
		for seed := range uint64(20) {
			t.Run(fmt.Sprint(kind, "/", seed), func(t *testing.T) {
				inWorld(t, func(w *world) { trial(newPreviewTrial(w, seed)) })
			})
		}
	}
}
