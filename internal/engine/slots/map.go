package slots

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/hashslot"
	"github.com/thunderdb/thunderdb/internal/engine/sentinel"
)

// Master is a node and its range of slots, which includes Last.
type Master struct {
	Name, Addr  string
	First, Last int
}

// Map assigns every slot to a master. It must not be modified.
type Map struct {
	Self    string   // this node, which need not be a master
	Masters []Master // empty if this node hears no majority, or no node serves
}

// assign gives equal ranges to the serving nodes, in the order of their names.
func assign(v sentinel.View) Map {
	m := Map{Self: v.Self}
	if len(v.Masters) == 0 {
		return m
	}
	for _, n := range v.Nodes {
		if n.Serving {
			m.Masters = append(m.Masters, Master{Name: n.Name, Addr: n.Addr})
		}
	}
	for i := range m.Masters {
		m.Masters[i].First, m.Masters[i].Last = rangeOf(i, len(m.Masters))
	}
	return m
}

func rangeOf(index, masters int) (first, last int) {
	return index * hashslot.Count / masters, (index+1)*hashslot.Count/masters - 1
}

// index returns the position of a master, or -1.
func (m Map) index(name string) int {
	return slices.IndexFunc(m.Masters, func(master Master) bool { return master.Name == name })
}

// Own returns this node's entry, and whether it is a master.
func (m Map) Own() (Master, bool) {
	if i := m.index(m.Self); i >= 0 {
		return m.Masters[i], true
	}
	return Master{}, false
}

func (m Map) names() (names []string) {
	for _, master := range m.Masters {
		names = append(names, master.Name)
	}
	return names
}

// lacksAddressOf reports whether a client with an older map would use an address that is no longer listed.
func (m Map) lacksAddressOf(old Map) bool {
	return slices.ContainsFunc(old.Masters, func(was Master) bool {
		i := m.index(was.Name)
		return i < 0 || m.Masters[i].Addr != was.Addr
	})
}

// startingWith returns the same assignment with one of its masters listed first.
func (m Map) startingWith(name string) Map {
	i := m.index(name)
	return Map{Self: m.Self, Masters: slices.Concat(m.Masters[i:], m.Masters[:i])}
}
