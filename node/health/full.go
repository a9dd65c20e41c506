package health

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/ring"
)

// Exhausted reports whether a store with the given free and total bytes counts as full.
func Exhausted(free, total int64) bool { return free < min(total/100, 1<<20) }

// fullStores finds keys that can be read but not written, because too few of their replicas have space.
func (v *View) fullStores() []Problem {
	var full []string
	for _, m := range holders(v.State) {
		if v.lapseOf(&m) == present && v.Stats[m.Name].Full {
			full = append(full, m.Name)
		}
	}
	if len(full) == 0 {
		return nil
	}
	unwritable := Cover(v.State, func(m *ring.Member) bool { return v.lapseOf(m) == present && !v.Stats[m.Name].Full }).Unserved
	if unwritable == Cover(v.State, func(m *ring.Member) bool { return v.lapseOf(m) == present }).Unserved {
		return nil
	}
	slices.Sort(full)
	full = slices.Compact(full)
	stores := fmt.Sprintf("the %s of %s", english.PluralWord(len(full), "store", ""), list(full))
	p := Problem{
		Kind: problemkind.StoresFull, State: Down,
		What: fmt.Sprintf("writes to %s fail: %s %s full",
			shareOfKeys(unwritable, v.State.Ring.Partitions()), stores, english.PluralWord(len(full), "is", "are")),
	}
	if len(full) == 1 {
		p.Node = full[0]
	}
	remedies := remedy.Advise("%v", remedy.MoreSpace(full...))
	for _, m := range v.away() {
		p.What += fmt.Sprintf(", and %s %s", m.Name, v.describeLapse(m))
		if v.lapseOf(m) == gone {
			remedies = remedy.Advise("%v, or %v", remedies, remedy.Start(m.Name))
		}
	}
	if slices.ContainsFunc(full, func(name string) bool { return v.Stats[name].Unwritable }) {
		p.Advice = remedy.Advise("%v. Deletes need some space too, so remove other files or enlarge the disk.", remedies)
	} else {
		p.Advice = v.spaceAdvice(remedy.Advise("%v, or %v.", remedies, deleteKeys()), full...).Then(v.waysOut())
	}
	return []Problem{p}
}

// catchingUp finds members whose stores were full, and that have yet to receive the writes they refused.
func (v *View) catchingUp() (out []Problem) {
	for _, m := range v.State.Ring.Members() {
		if v.Stats[m.Name].CatchingUp {
			p := Problem{
				Kind: problemkind.CatchingUp, State: Degraded, Node: m.Name,
				What: m.Name + " has space again and is catching up on missed writes" + v.repairProgress(m.Name),
			}
			out = append(out, p.endedBy(v.repair(m.Name)))
		}
	}
	return out
}
