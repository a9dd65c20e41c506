package discovery

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// SlotMaster is a node and its range of slots, which includes Last.
type SlotMaster struct {
	Name, Addr  string
	First, Last int
}

// SlotMap assigns every slot to a master. It must not be modified.
type SlotMap struct {
	Self    string       // this node, which need not be a master
	Masters []SlotMaster // empty if this node hears no majority, or no node serves
}

// assignSlots gives equal ranges to the serving nodes, in the order of their names.
func assignSlots(v View) SlotMap {
	m := SlotMap{Self: v.Self}
	if len(v.Masters) == 0 {
		return m
	}
	for _, n := range v.Nodes {
		if n.Serving {
			m.Masters = append(m.Masters, SlotMaster{Name: n.Name, Addr: n.Addr})
		}
	}
	for i := range m.Masters {
		m.Masters[i].First, m.Masters[i].Last = rangeOf(i, len(m.Masters))
	}
	return m
}

func rangeOf(index, masters int) (first, last int) {
	return index * keyhash.Slots / masters, (index+1)*keyhash.Slots/masters - 1
}

// index returns the position of a master, or -1.
func (m SlotMap) index(name string) int {
	return slices.IndexFunc(m.Masters, func(master SlotMaster) bool { return master.Name == name })
}

// Own returns this node's entry, and whether it is a master.
func (m SlotMap) Own() (SlotMaster, bool) {
	if i := m.index(m.Self); i >= 0 {
		return m.Masters[i], true
	}
	return SlotMaster{}, false
}

func (m SlotMap) names() (names []string) {
	for _, master := range m.Masters {
		names = append(names, master.Name)
	}
	return names
}

// lacksAddressOf reports whether a client with an older map would use an address that is no longer listed.
func (m SlotMap) lacksAddressOf(old SlotMap) bool {
	return slices.ContainsFunc(old.Masters, func(was SlotMaster) bool {
		i := m.index(was.Name)
		return i < 0 || m.Masters[i].Addr != was.Addr
	})
}

// startingWith returns the same assignment with one of its masters listed first.
func (m SlotMap) startingWith(name string) SlotMap {
	i := m.index(name)
	return SlotMap{Self: m.Self, Masters: slices.Concat(m.Masters[i:], m.Masters[:i])}
}
