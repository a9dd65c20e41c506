package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/storekind"
	"github.com/thunderdb/thunderdb/node/internal/durability"
)

// mixedStores warns of members that use the memory store beside others with a persistent one.
func (v *View) mixedStores() []Problem {
	w, mixed := durability.Check(v.State.Ring, v.Pool)
	if !mixed {
		return nil
	}
	return []Problem{{State: OK, Warning: "durability", Node: w.Node, What: w.What, Do: w.Do}}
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
