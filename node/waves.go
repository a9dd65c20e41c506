package node

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// waveClass is what the operations on one key have in common within a wave.
type waveClass struct {
	kind opkind.Kind // Read, Write or Dependent
	read readClass
}

func waveClassOf(op *kv.Op) waveClass {
	switch kind := opkind.Of(op); {
	case kind.Plain():
		return waveClass{kind: opkind.Write}
	case kind.Conditional():
		return waveClass{kind: opkind.Dependent}
	}
	return waveClass{kind: opkind.Read, read: readClassOf(op)}
}

// waves divides operations into groups that are dispatched one after another. Within a group, the operations on
// one key are all reads that can share a result, all plain writes, or all writes that depend on the old value. They
// therefore take the same path, so it is rare that one needs a retry after a later one has succeeded.
func waves(ops []kv.Op) [][]int {
	todo := make([]int, len(ops))
	for i := range todo {
		todo[i] = i
	}
	class := func(i int) waveClass { return waveClassOf(&ops[i]) }
	if !slices.ContainsFunc(todo, func(i int) bool { return class(i) != class(todo[0]) }) {
		return [][]int{todo}
	}
	type place struct{ op, wave int }
	last := make(map[string]place, len(todo))
	var all [][]int
	for _, i := range todo {
		p, seen := last[string(ops[i].Key)]
		if seen && class(i) != class(p.op) {
			p.wave++
		}
		if p.wave == len(all) {
			all = append(all, nil)
		}
		all[p.wave] = append(all[p.wave], i)
		last[string(ops[i].Key)] = place{i, p.wave}
	}
	for _, wave := range all { // Sort by kind, because a coordinator batches adjacent operations of one kind.
		slices.SortStableFunc(wave, func(a, b int) int { return cmp.Compare(class(a).kind, class(b).kind) })
	}
	return all
}
