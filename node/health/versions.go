package health

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
)

// versions reports nodes that run an incompatible version, and an unfinished rolling upgrade.
func (v *View) versions() []Problem {
	var out []Problem
	for _, other := range v.Pool.Incompatible() {
		p := Problem{
			Kind: problemkind.IncompatibleVersion, State: Degraded,
			What:   other.String(),
			Advice: remedy.Manual(remedy.Upgrade, other.Advice()+"."),
		}
		// Any host can contact a node. But a single node that is contacted has probably been
		// upgraded out of that cluster.
		if !other.Dialed && len(v.State.Ring.Members()) > 1 {
			p.State = OK
			p.Warning = "version"
		}
		out = append(out, p)
	}
	self, _ := v.Pool.Find(v.Self)
	var older []string
	for _, node := range v.Pool.Nodes() {
		if node.Status == membership.Down {
			continue
		}
		switch {
		case node.Obsolete:
			out = append(out, Problem{
				Kind: problemkind.IncompatibleVersion, State: Degraded, Node: node.Name,
				Advice: remedy.Manual(remedy.Upgrade, "Upgrade it; see docs/reference/older-releases.md.", node.Name),
				What: fmt.Sprintf("%s is refused: its version (%s) is more than one release older",
					node.Name, feature.ReleaseOfMember(node.Software)),
			})
		case node.Storage == 0: // it has not opened its store yet
		case node.Levels.Supported < self.Levels.Required:
			out = append(out, Problem{
				Kind: problemkind.IncompatibleVersion, State: Degraded, Node: node.Name,
				Advice: remedy.Manual(remedy.Upgrade, "Upgrade it; see docs/operate/upgrade.md.", node.Name),
				What: fmt.Sprintf("%s is refused: its version (%s) supports feature level %d, and the cluster requires %d",
					node.Name, feature.ReleaseOfMember(node.Software), node.Levels.Supported, self.Levels.Required),
			})
		case node.Levels.Supported < self.Levels.Supported:
			older = append(older, node.Name)
		}
	}
	if len(older) > 0 {
		out = append(out, Problem{
			Kind: problemkind.UpgradeUnfinished, State: OK, Warning: "version",
			Advice: remedy.Manual(remedy.Upgrade, fmt.Sprintf("Upgrade %s, one at a time.", list(older)), older...),
			What:   fmt.Sprintf("a rolling upgrade is unfinished: feature level %d is not enabled yet", self.Levels.Supported),
		})
	}
	return out
}

// belowFloor reports that this node refuses clients until it has enabled feature.Floor.
func (v *View) belowFloor() []Problem {
	self, _ := v.Pool.Find(v.Self)
	if self.Levels.Supported < feature.Floor || self.Levels.Enabled >= feature.Floor {
		return nil
	}
	what := "the data of an older release is being upgraded, and clients are refused until that ends"
	if self.Levels.Required >= feature.Floor {
		what = fmt.Sprintf("%s refuses clients until the other members have feature level %d", v.Self, feature.Floor)
	}
	return []Problem{{Kind: problemkind.Migration, State: Down, Node: v.Self, What: what, Transient: true}}
}

// heldLevel warns that an operator holds the feature level.
func (v *View) heldLevel() []Problem {
	holders := ringrules.LevelHolders(v.State.Ring.Members(), v.Pool)
	if len(holders) == 0 {
		return nil
	}
	self, _ := v.Pool.Find(v.Self)
	effect := "this version has no higher level, so no feature is disabled"
	if disabled := feature.Above(self.Levels.Required); len(disabled) > 0 {
		effect = "that disables " + english.OxfordWordSeries(disabled, "and")
	}
	return []Problem{{
		Kind: problemkind.LevelHeld, State: OK, Warning: "version",
		What: fmt.Sprintf("the feature level is held at %d to allow a rollback; %s", self.Levels.Required, effect),
		Advice: remedy.Manual(remedy.ChangeSettings,
			fmt.Sprintf("To end the hold, %s; see docs/operate/upgrade.md.", ringrules.HoldRemedy(holders))),
	}}
}
