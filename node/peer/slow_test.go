package peer

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
)

func TestRepliesCarryTheVerdict(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		server := new(Directory)
		t.Cleanup(serveOn(t, p, ServerConfig{Directory: server}, &fakeNode{}, nil))
		c := dialled(t, ClientConfig{Self: named("client"), Dial: p.dial}, "server:1")
		for _, verdict := range []*slowness.Verdict{{}, nil} {
			server.speed.verdict.Store(verdict)
			want := verdict != nil
			if err := c.Do(t.Context(), callOf(Reads, get("k"))); err != nil || c.Slow() != want {
				t.Errorf("Slow is %t, want %t; error: %v", c.Slow(), want, err)
			}
		}
	})
}

func TestNodeComparesItselfWithTheNextMembers(t *testing.T) {
	t.Parallel()
	links := map[string]*link{}
	for _, name := range []string{"a", "b", "c", "e", "f", "g"} {
		links[name] = &link{Client: &Client{name: name}, member: name != "e", down: name == "f"}
	}
	d := NewDirectory(ClientConfig{Self: named("d")}, nil, nil)
	d.links.Store(&links)
	var got []string
	for _, c := range d.nextMembers() {
		got = append(got, c.name)
	}
	if want := []string{"g", "a", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
