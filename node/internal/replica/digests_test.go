package replica

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

func TestDigestsEqualThoseOfAScan(t *testing.T) {
	t.Parallel()
	memory, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer memory.Close()
	now := func() int64 { return 1000 }
	kept := fakes.NewSummaries(memory, 1)
	store := &fakes.SummarizedStore{Store: memory}
	d := digester{store: store, summaries: kept, trees: antientropy.NewTrees(1, now), now: now}
	var version kv.Version
	write := func(e kv.Entry) {
		e.Key = []byte("key")
		e.Version = kv.Version{Time: version.Time + 1, Node: 1}
		if err := memory.Apply(t.Context(), []kv.Entry{e}, nil); err != nil {
			t.Fatal(err)
		}
		d.trees.Update(0, e.Key, version, e.Version)
		version = e.Version
	}
	for _, step := range []struct {
		name      string
		do        func()
		scans     int64
		fromTrees bool
	}{
		{name: "a value", do: func() { write(kv.Entry{}) }},
		{name: "an expired entry", do: func() { write(kv.Entry{Deleted: true, Expires: now()}) }},
		{name: "an upgrade", do: func() { kept.Drop(0) }},
		{name: "an early expiry", do: func() { write(kv.Entry{Deleted: true, Expires: 1 << 40}) }, scans: 1, fromTrees: true},
		{name: "no change", do: func() {}, fromTrees: true},
		{name: "its replacement", do: func() { write(kv.Entry{}) }, scans: 1, fromTrees: true},
		{name: "the next write", do: func() { write(kv.Entry{}) }},
		{name: "a full disk", do: func() { d.summaries = fakes.FullSummaries{Summaries: kept} }},
		{name: "an upgrade on it", do: func() { kept.Drop(0) }, scans: 1, fromTrees: true},
		{name: "a deletion on it", do: func() { write(kv.Entry{Deleted: true}) }, fromTrees: true},
		{name: "the build", do: func() { _ = kept.Build(t.Context(), 0) }},
	} {
		step.do()
		scanning := digester{store: memory, trees: antientropy.NewTrees(1, now), now: now}
		want, err := scanning.digests(t.Context(), []int{0})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := d.digests(t.Context(), []int{0}); err != nil || !got[0].Alike(&want[0]) {
			t.Errorf("after %s: got %v, %v; want %v", step.name, got, err, want)
		}
		if scans := store.Scans.Swap(0); scans != step.scans || d.trees.Known(0) != step.fromTrees {
			t.Errorf("after %s: %d scans, trees in use: %t; want %d and %t", step.name, scans, d.trees.Known(0), step.scans, step.fromTrees)
		}
	}
}
