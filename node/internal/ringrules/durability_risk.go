package ringrules

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// StoreWarning describes nodes whose stores do not go together. Its fields are as in health.Problem.
type StoreWarning struct{ Node, What, Do string }

// CheckStores returns the warnings about the stores of a ring's members, and of the nodes that want to join it.
func CheckStores(r *ring.Ring, view *membership.View) []StoreWarning {
	warnings := refusedStores(r, view)
	if r.Record().Cache { // It has no member in memory.
		return warnings
	}
	if w, mixed := membersInMemory(r, view); mixed {
		warnings = append(warnings, w)
	}
	return warnings
}

// membersInMemory returns a warning if some members use the memory store and others a persistent one. A cluster that is
// entirely in memory gets none, because nobody expects it to survive a power cut.
func membersInMemory(r *ring.Ring, view *membership.View) (w StoreWarning, mixed bool) {
	var inMemory, persistent, unknown []string
	for _, m := range r.Members() {
		seen, _ := view.Find(m.Name)
		switch {
		case seen.Lasts:
			persistent = append(persistent, m.Name)
		case StoreOf(view, m.Name) == storekind.Memory:
			inMemory = append(inMemory, m.Name)
		default: // The member has not been seen, or has a custom store that may or may not be persistent.
			unknown = append(unknown, m.Name)
		}
	}
	if len(inMemory) == 0 || len(persistent) == 0 {
		return StoreWarning{}, false
	}
	w.What = fmt.Sprintf("%s %s the memory store, unlike %s: %s",
		remedy.ListNames(inMemory), english.PluralWord(len(inMemory), "uses", "use"), remedy.ListNames(persistent), lossWithout(r, inMemory))
	if len(unknown) > 0 {
		w.What += fmt.Sprintf("; the risk may be higher, because the store of %s is unknown", remedy.ListNames(unknown))
	}
	stop := "While all members are up, take one at a time: stop it"
	if len(inMemory) == 1 {
		w.Node = inMemory[0]
		stop = "While all members are up, stop " + w.Node
	}
	// A first node that has drained needs --join too.
	w.Do = fmt.Sprintf("%s with Ctrl-C or SIGTERM, wait until it exits, start it with `%s --join %s`, and run `thunderdb status --wait` against it.",
		stop, StoreForNewNodes(r, view).Flag(), seedAmong(view, persistent))
	return w, true
}

// seedAmong returns the gossip address of one of the nodes, if possible of one that is up.
func seedAmong(view *membership.View, names []string) string {
	var seen membership.Node
	for _, name := range names {
		seen, _ = view.Find(name)
		if seen.Status != membership.Down {
			break
		}
	}
	return seen.Gossip
}

// loss counts partitions by what remains of them when some stores are emptied together.
type loss struct {
	partitions int
	whole      int // No replica remains.
	recent     int // Some remain, but the others were enough to acknowledge a write.
	replica    int // The remaining replicas have every acknowledged write.
	// majority means that the remaining members are too few to change the ring.
	majority bool
}

func lossWithout(r *ring.Ring, names []string) loss {
	emptied := make([]bool, len(r.Members()))
	for _, name := range names {
		emptied[r.Index(name)] = true
	}
	l := loss{partitions: r.Partitions(), majority: 2*len(names) >= len(r.Members())}
	for p := range r.Partitions() {
		lost := 0
		for _, member := range r.Replicas(p) {
			if emptied[member] {
				lost++
			}
		}
		switch {
		case lost == len(r.Replicas(p)):
			l.whole++
		case lost >= r.Majority(p):
			l.recent++
		case lost > 0:
			l.replica++
		}
	}
	return l
}

// String describes the worst effects.
func (l loss) String() string {
	var text string
	switch {
	case l.whole > 0 && l.recent > 0:
		text = fmt.Sprintf("a power cut would lose %d%% of the keys, and could lose recent writes to another %d%%", l.percent(l.whole), l.percent(l.recent))
	case l.whole > 0:
		text = fmt.Sprintf("a power cut would lose %d%% of the keys", l.percent(l.whole))
	case l.recent > 0:
		text = fmt.Sprintf("a power cut could lose recent writes to %d%% of the keys", l.percent(l.recent))
	default:
		text = fmt.Sprintf("a power cut would leave %d%% of the keys with fewer replicas", l.percent(l.replica))
	}
	if l.majority || l.whole+l.recent > 0 {
		text += "; the cluster would then need `thunderdb recover`"
	}
	return text
}

// percent rounds down, but does not show a small risk as none.
func (l loss) percent(partitions int) int {
	return max(1, 100*partitions/l.partitions)
}
