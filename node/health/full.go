package health

import "fmt"

// fullDuringOutage finds stores that are full while a member is away. The other replicas cannot
// make up for them then, so writes fail.
func (v *View) fullDuringOutage() []Problem {
	var away, full []string
	for _, m := range v.away() {
		away = append(away, m.Name)
	}
	for _, m := range v.State.Ring.Members() {
		if st := v.Stats[m.Name]; st.StoreFree < min(st.StoreSize/100, 1<<20) {
			full = append(full, m.Name)
		}
	}
	if len(away) == 0 || len(full) == 0 {
		return nil
	}
	stores, advice := "the stores of %s are full", "Give them more space, or delete unneeded keys."
	if len(full) == 1 {
		stores, advice = "the store of %s is full", "Give it more space, or delete unneeded keys."
	}
	return []Problem{{
		State: Degraded, Node: full[0], Do: advice,
		What: fmt.Sprintf(stores+", so writes fail without %s", list(full), list(away)),
	}}
}
