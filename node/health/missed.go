package health

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// missed finds writes that members have yet to receive. If a member is away, that is reported instead.
func (v *View) missed() []Problem {
	if len(v.away()) > 0 {
		return nil
	}
	return append(v.hints(), v.unchecked()...)
}

// hints reports hinted handoff, and each member that cannot deliver its hints.
func (v *View) hints() (out []Problem) {
	var count int64
	var deliveries []task
	for _, m := range v.State.Ring.Members() {
		st := v.Stats[m.Name]
		if st.Hints == 0 {
			continue
		}
		if target := v.fullTargetOf(st.Stalls); target != "" {
			out = append(out, Problem{
				Kind: problemkind.HintsStalled, State: Degraded, Node: target,
				What:   fmt.Sprintf("%s cannot deliver missed writes to %s, whose store is full", m.Name, target),
				Advice: v.spaceAdvice(freeSpace(target), target),
			})
			continue
		}
		delivery := v.taskOf(m.Name, hintsStallAfter, func(s *Stalls) time.Duration { return s.Hints })
		if delivery.reported && !delivery.progressing() {
			out = append(out, undeliverable(m.Name, st.Stalls))
			continue
		}
		count += st.Hints
		deliveries = append(deliveries, delivery)
	}
	if count > 0 {
		p := Problem{
			Kind: problemkind.HintedHandoff, State: Degraded,
			What: "hinted handoff is delivering " + english.Plural(int(count), "missed write", ""),
		}
		out = append(out, p.endedBy(deliveries...))
	}
	return out
}

// fullTargetOf returns the member that hints are waiting for, if its store is full and no other problem says that
// it lacks them. That happens while it leaves, and while promises keep the hints from reaching the store.
func (v *View) fullTargetOf(s *Stalls) string {
	if s == nil {
		return ""
	}
	target := v.Stats[s.HintTarget]
	reported := target.Lacks != "" && v.State.Ring.Index(s.HintTarget) >= 0
	if target.Full && !reported {
		return s.HintTarget
	}
	return ""
}

// undeliverable is the problem of a member whose hinted handoff has stalled.
func undeliverable(from string, s *Stalls) Problem {
	p := Problem{
		Kind: problemkind.HintsStalled, State: Degraded, Node: s.HintTarget,
		What: fmt.Sprintf("%s has been unable to deliver missed writes to %s for %s", from, s.HintTarget, formatDuration(s.Hints)),
		Advice: remedy.Manual(remedy.Investigate,
			fmt.Sprintf("Check the log and the store of %s, and that %s can reach its --peer address.", s.HintTarget, from), s.HintTarget),
	}
	if s.HintError != "" {
		p.What += ": " + s.HintError
	}
	return p
}

// unchecked reports the members that have lost hints, and have not completed a repair since.
func (v *View) unchecked() []Problem {
	var names []string
	var repairs []task
	for _, m := range v.State.Ring.Members() {
		if v.Stats[m.Name].Unchecked {
			names = append(names, m.Name)
			repairs = append(repairs, v.repair(m.Name))
		}
	}
	if len(names) == 0 {
		return nil
	}
	p := Problem{
		Kind: problemkind.Repair, State: Degraded,
		What: fmt.Sprintf("replicas may have missed writes while a member was down: %s %s running anti-entropy repair%s",
			list(names), english.PluralWord(len(names), "is", "are"), v.repairProgress(names...)),
	}
	return []Problem{p.endedBy(repairs...)}
}
