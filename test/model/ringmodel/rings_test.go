//go:build !race

package ringmodel

// The topology changes under test. Each ring lists its members, replicas and forgotten nodes.
var (
	three = Ring{A | B | C, A | B | C, 0}
	four  = Ring{A | B | C | D, A | B | C, 0}
	withD = Ring{A | B | C | D, B | C | D, 0}

	join          = []Ring{three, withD}
	twoJoin       = []Ring{three, {A | B | C | D | E, C | D | E, 0}}
	leave         = []Ring{four, {B | C | D, B | C | D, 0}}
	forget        = []Ring{four, {B | C | D, B | C | D, A}}
	replace       = []Ring{three, {B | C | D, B | C | D, A}}
	grow          = []Ring{{A, A, 0}, {A | B, A | B, 0}, three}
	shrink        = []Ring{three, {A | B, A | B, 0}, {B, B, 0}}
	moreReplicas  = []Ring{{A | B | C, A, 0}, three}
	fewerReplicas = []Ring{three, {A | B | C, A, 0}}
	// A change of layout keeps the members and the owner, and replaces both followers.
	newLayout = []Ring{{A | B | C | D | E, A | B | C, 0}, {A | B | C | D | E, A | D | E, 0}}
	// The key is not among those that move to the joining node.
	joinElsewhere = []Ring{three, four}
	stayThenMove  = []Ring{{A | B, A, 0}, {A | B | C, A, 0}, {A | B | C, C, 0}}
	moveTwice     = []Ring{{A | B, A, 0}, {A | B, B, 0}, {A | B | C, C, 0}}
	moveThenStay  = []Ring{{A | B, A, 0}, {A | B | C, C, 0}, {B | C, C, 0}}
	// The only replica moves to C, which is forgotten, perhaps before it has the data.
	moveThenForget = []Ring{{A | B, A, 0}, {A | B | C, C, 0}, {A | B, B, C}}
)
