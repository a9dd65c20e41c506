package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/ring"
)

// unevenLoad is the ratio of two zones' loads from which they count as badly uneven. It is above 2, which four or
// five equal members in three zones cannot avoid.
const unevenLoad = 2.5

// Flaw is a weakness of a ring's zones, with advice.
type Flaw struct{ What, Do string }

// zone sums up the members of one zone.
type zone struct {
	name                  string
	members, weight, held int
}

// load returns the partitions per unit of weight.
func (z zone) load() float64 { return float64(z.held) / float64(z.weight) }

func (z zone) String() string {
	members := english.Plural(z.members, "member", "")
	if z.name == "" {
		return fmt.Sprintf("the unnamed zone (%s without --zone)", members)
	}
	return fmt.Sprintf("zone %q (%s)", z.name, members)
}

// ZoneFlaws returns the weaknesses of a ring's zones. A ring with a single zone does not use zones, and has none.
func ZoneFlaws(r *ring.Ring) []Flaw {
	zones := zonesOf(r)
	if len(zones) < 2 {
		return nil
	}
	return slices.Concat(misspelled(zones), tooFew(r, zones), uneven(r, zones))
}

func zonesOf(r *ring.Ring) []zone {
	var zones []zone
	index := map[string]int{}
	for at, m := range r.Members() {
		if _, known := index[m.Zone]; !known {
			index[m.Zone] = len(zones)
			zones = append(zones, zone{name: m.Zone})
		}
		z := &zones[index[m.Zone]]
		z.members++
		z.weight += m.Weight
		z.held += r.Held(at)
	}
	return zones
}

func misspelled(zones []zone) []Flaw {
	seen := map[string]zone{}
	for _, z := range zones {
		folded := strings.ToLower(strings.TrimSpace(z.name))
		if twin, ok := seen[folded]; ok {
			return []Flaw{{
				What: fmt.Sprintf("%s and %s differ only in case or spaces, but count as two zones", twin, z),
				Do:   "If they are one zone, restart its members with the same --zone.",
			}}
		}
		seen[folded] = z
	}
	return nil
}

func tooFew(r *ring.Ring, zones []zone) []Flaw {
	t := toleranceOf(r)
	if t.Zones > 0 || t.Nodes == 0 { // With fewer than three replicas, no zones would help.
		return nil
	}
	largest := slices.MaxFunc(zones, func(a, b zone) int { return cmp.Compare(a.held, b.held) })
	needed := (r.Copies() + t.Nodes - 1) / t.Nodes
	return []Flaw{{
		What: fmt.Sprintf("keys are unavailable if %s fails, because their %d replicas are in only %d zones", largest, r.Copies(), len(zones)),
		Do:   fmt.Sprintf("Spread the members evenly over at least %d zones with --zone.", needed),
	}}
}

func uneven(r *ring.Ring, zones []zone) []Flaw {
	byLoad := func(a, b zone) int { return cmp.Compare(a.load(), b.load()) }
	busiest := slices.MaxFunc(zones, byLoad)
	idlest := slices.MinFunc(zones, byLoad)
	// Only a zone that must hold every partition is overloaded by the rule for zones. Other differences come from hashing.
	forced := busiest.held >= r.Partitions() && len(r.Members()) > r.Copies()
	if !forced || idlest.held == 0 || busiest.load() < unevenLoad*idlest.load() {
		return nil
	}
	return []Flaw{{
		What: fmt.Sprintf("the zones are uneven: for their weight, the members of %s hold %.1f times as much as those of %s",
			busiest, busiest.load()/idlest.load(), idlest),
		Do: "Give each zone about the same total --weight, and check the spelling of --zone.",
	}}
}
