package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/storekind"
	"github.com/thunderdb/thunderdb/node/internal/durability"
)

// mixedStores warns of nodes whose stores do not go together, such as memory beside disk.
func (v *View) mixedStores() (out []Problem) {
	for _, w := range durability.Check(v.State.Ring, v.Pool) {
		out = append(out, Problem{State: OK, Warning: "durability", Node: w.Node, What: w.What, Do: w.Do})
	}
	return out
}

// storeFlag returns the flag that all advice to start a new node must include, because the default store is memory.
func (v *View) storeFlag() string {
	if v.State == nil || v.Pool == nil {
		return storekind.Unknown.Flag()
	}
	return durability.StoreForNewNodes(v.State.Ring, v.Pool).Flag()
}

// replaceCommand returns the command that starts a replacement for a member.
func (v *View) replaceCommand(name string) string {
	return fmt.Sprintf("`thunderdb serve --replace %s %s ...`", name, v.storeFlag())
}
