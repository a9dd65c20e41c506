package peer

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/membership"
)

func atLevels(name string, levels membership.Levels) Identity {
	id := named(name)
	id.Levels = func() membership.Levels { return levels }
	return id
}

func TestRepliesCarryTheVerdictToCallersThatSupportIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		server := new(Directory)
		t.Cleanup(serveOn(t, p, ServerConfig{Directory: server}, &fakeNode{}, nil))
		for _, level := range []feature.Level{feature.SlowNodes - 1, feature.SlowNodes} {
			c := dialled(t, ClientConfig{Self: atLevels("client", membership.Levels{Supported: level}), Dial: p.dial}, "server:1")
			for _, verdict := range []*slowness.Verdict{{}, nil} {
				server.speed.verdict.Store(verdict)
				want := verdict != nil && level == feature.SlowNodes
				if err := c.Do(t.Context(), callOf(Reads, get("k"))); err != nil || c.Slow() != want {
					t.Errorf("at level %d: Slow is %t, want %t; error: %v", level, c.Slow(), want, err)
				}
			}
		}
	})
}

func TestNodeComparesItselfWithTheNextMembersOnceAllAreUpgraded(t *testing.T) {
	t.Parallel()
	links := map[string]*link{}
	for _, name := range []string{"a", "b", "c", "e", "f", "g"} {
		links[name] = &link{Client: &Client{name: name}, member: name != "e", down: name == "f"}
	}
	for enabled, want := range map[feature.Level][]string{feature.SlowNodes - 1: nil, feature.SlowNodes: {"g", "a", "b"}} {
		d := NewDirectory(ClientConfig{Self: atLevels("d", membership.Levels{Enabled: enabled})}, nil, nil)
		d.links.Store(&links)
		var got []string
		for _, c := range d.nextMembers() {
			got = append(got, c.name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("at level %d: got %v, want %v", enabled, got, want)
		}
	}
}
