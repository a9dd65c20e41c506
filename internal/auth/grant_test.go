package auth

import (
	"errors"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

func TestOnlyClientVerbsAreAllowed(t *testing.T) {
	t.Parallel()
	for g, want := range map[*Grant][]kv.Verb{
		Cluster:              {kv.Get, kv.Put, kv.Delete, kv.Update},
		{Permissions: Read}:  {kv.Get},
		{Permissions: Write}: {kv.Put, kv.Delete, kv.Update},
		{Permissions: Admin}: nil,
	} {
		var allowed []kv.Verb
		for verb := range 256 {
			if err := g.CheckOp(&kv.Op{Verb: kv.Verb(verb)}); !errors.Is(err, client.ErrForbidden) {
				allowed = append(allowed, kv.Verb(verb))
			}
		}
		if !slices.Equal(allowed, want) {
			t.Errorf("%v allows %v, want %v", g.Permissions.Names(), allowed, want)
		}
	}
}

// Open connections are closed when their grant changes, so a new restriction must count as a change.
func TestNoFlushMakesGrantsDiffer(t *testing.T) {
	t.Parallel()
	before := Grant{Client: "app", Permissions: Read | Write}
	after := before
	after.NoFlush = true
	if before.Equal(&after) {
		t.Error("the grants are equal")
	}
}
