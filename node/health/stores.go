package health

import (
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
)

// mixedStores warns of nodes whose stores do not go together, such as memory beside disk.
func (v *View) mixedStores() (out []Problem) {
	for _, w := range ringrules.CheckStores(v.State.Ring, v.Pool) {
		out = append(out, Problem{
			Kind: problemkind.MixedStores, State: OK, Warning: "durability", Node: w.Node,
			What:   w.What,
			Advice: remedy.Manual(remedy.ChangeSettings, w.Do),
		})
	}
	return out
}

// storeFlag returns the flag that gives a new node the same kind of store as the members.
func (v *View) storeFlag() string {
	if v.State == nil || v.Pool == nil {
		return storekind.Unknown.Flag()
	}
	return ringrules.StoreForNewNodes(v.State.Ring, v.Pool).Flag()
}

// replacement returns the remedy that starts a new node in place of a member.
func (v *View) replacement(name string) remedy.Remedy { return remedy.Replace(name, v.storeFlag()) }
