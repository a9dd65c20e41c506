package health

import "github.com/thunderdb/thunderdb/internal/vocab/remedy"

// adviseRecovery returns the advice to run recover, after whatever has to come first. A recovery refuses to run while
// a member is down, and waits for all repairs, which cannot complete on a full store.
// down names the members to start. outcome continues the sentence "Run recover to".
func (v *View) adviseRecovery(down []string, outcome string) remedy.Advice {
	var first remedy.Advice
	if full := v.fullRepairers(); len(full) > 0 {
		first = remedy.Advise("%v.", remedy.MoreSpace(full...))
	}
	switch {
	case len(down) > 0:
		first = first.Then(startOrForceRecovery(down))
	case v.State == nil && missesSeed(v.Pool):
		const check = "First check that the nodes in --join are running, because they may have the data."
		first = first.Then(remedy.Manual(remedy.StartSeeds, check))
	}
	if first.IsZero() {
		return remedy.Advise("Run %v to %v", remedy.Recover(), outcome)
	}
	return first.Then(remedy.Advise("If this problem remains, run %v to %v", remedy.Recover(), outcome))
}

// startOrForceRecovery is the advice for members that are down and may have newer data than the others.
func startOrForceRecovery(down []string) remedy.Advice {
	force := remedy.LastResort("run %v to continue without %v. That loses the data that no other member holds.",
		remedy.ForceRecover(), list(down))
	return remedy.Advise("%v.", remedy.Start(down...)).Then(force)
}
