package topology

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/ring"
)

// maxNamedMembers keeps the error of each request short in a large cluster.
const maxNamedMembers = 10

// hasConfirmed reports whether a member is this node, or has last reported the version of s.
func (k *Keeper) hasConfirmed(s *State, m ring.Member) bool {
	knows, _ := k.heard.Load(m.Storage)
	return m.Storage == k.cfg.Storage || knows == s.Version()
}

// Unconfirmed returns an error that names the members whose answers a state that is not Confirmed lacks.
func (k *Keeper) Unconfirmed(s *State) error {
	var awaited []string
	for _, m := range s.Ring.Members() {
		if !k.hasConfirmed(s, m) {
			awaited = append(awaited, m.Name)
		}
	}
	if len(awaited) > maxNamedMembers {
		awaited = append(awaited[:maxNamedMembers], english.Plural(len(awaited)-maxNamedMembers, "other", ""))
	}
	err := fmt.Errorf("ring %d is not confirmed yet by a majority of its members", s.Version())
	if len(awaited) == 0 {
		return err
	}
	return fmt.Errorf("%w: waiting for %s", err, english.WordSeries(awaited, "and"))
}
