package ringmodel

import (
	"iter"
	"math/bits"
)

const maxNodes = 5

// nodeID is a storage ID. A node that returns with an empty store has a new one.
type nodeID uint8

func (n nodeID) set() Set       { return 1 << n }
func (n nodeID) String() string { return string(rune('A' + n)) }

// Set is a set of nodes, such as A | B.
type Set uint8

// The nodes of the model.
const (
	A Set = 1 << iota
	B
	C
	D
	E
)

func (s Set) has(n nodeID) bool { return s&n.set() != 0 }
func (s Set) size() int         { return bits.OnesCount8(uint8(s)) }
func (s Set) majority() int     { return s.size()/2 + 1 }

func (s Set) hasMajorityOf(all Set) bool { return (s & all).size() >= all.majority() }

// meetsEveryMajorityOf reports whether s includes N-W+1 of all.
func (s Set) meetsEveryMajorityOf(all Set) bool { return !(^s).hasMajorityOf(all) }

func (s Set) all() iter.Seq[nodeID] {
	return func(yield func(nodeID) bool) {
		for rest := uint8(s); rest != 0; rest &= rest - 1 {
			if !yield(nodeID(bits.TrailingZeros8(rest))) {
				return
			}
		}
	}
}

func (s Set) String() string {
	var names string
	for n := range s.all() {
		names += n.String()
	}
	return names
}
