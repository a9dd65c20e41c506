package auth

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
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

// Open connections are closed when their grant changes, so every new restriction must count as a change.
func TestGrantsDifferInEachField(t *testing.T) {
	t.Parallel()
	before := &Grant{Client: "app", Permissions: Read | Write, Prefix: []byte("app/")}
	for name, test := range map[string]struct {
		after *Grant
		want  bool
	}{
		"a copy":            {&Grant{Client: "app", Permissions: Read | Write, Prefix: []byte("app/")}, true},
		"another client":    {&Grant{Client: "web", Permissions: Read | Write, Prefix: []byte("app/")}, false},
		"fewer permissions": {&Grant{Client: "app", Permissions: Read, Prefix: []byte("app/")}, false},
		"a narrower prefix": {&Grant{Client: "app", Permissions: Read | Write, Prefix: []byte("app/public/")}, false},
		"no-flush":          {&Grant{Client: "app", Permissions: Read | Write, Prefix: []byte("app/"), NoFlush: true}, false},
		"a revoked token":   {nil, false},
	} {
		if before.Equal(test.after) != test.want || test.after.Equal(before) != test.want {
			t.Errorf("%s: want Equal = %t in both directions", name, test.want)
		}
	}
}

func TestEachRestrictionDeniesOnlyWhatItCovers(t *testing.T) {
	t.Parallel()
	inside, outside := []byte("app/k"), []byte("app")
	put := func(key []byte) *kv.Op { return &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key}} }
	reader := &Grant{Permissions: Read}
	writer := &Grant{Permissions: Write}
	limited := &Grant{Permissions: Read | Write, Prefix: []byte("app/"), NoFlush: true}
	for name, test := range map[string]struct {
		allowed, denied error
		cause           string
	}{
		"a key":              {limited.CheckKey(inside), limited.CheckKey(outside), "may only use keys"},
		"an operation":       {limited.CheckOp(put(inside)), limited.CheckOp(put(outside)), "may only use keys"},
		"all keys":           {writer.CheckAllKeys(), limited.CheckAllKeys(), "covers all keys"},
		"a flush":            {writer.CheckMassDeletion(), limited.CheckMassDeletion(), NoFlushField},
		"a listing":          {reader.CheckListing(nil), writer.CheckListing(nil), "lacks the read permission"},
		"a wider listing":    {limited.CheckListing(inside), limited.CheckListing(outside), "may only list keys"},
		"publishing":         {writer.CheckPublish(inside), reader.CheckPublish(inside), "lacks the write permission"},
		"subscribing":        {reader.CheckSubscribe(inside), writer.CheckSubscribe(inside), "lacks the read permission"},
		"a channel":          {limited.CheckPublish(inside), limited.CheckPublish(outside), "may only use channels"},
		"a wider pattern":    {limited.CheckSubscribe(inside), limited.CheckSubscribe(outside), "may only use channels"},
		"Sentinel's channel": {Cluster.CheckPublish([]byte(SwitchChannel)), writer.CheckPublish([]byte(SwitchChannel)), "needs the admin permission"},
	} {
		if test.allowed != nil {
			t.Errorf("%s: the allowed request: %v", name, test.allowed)
		}
		if !errors.Is(test.denied, client.ErrForbidden) || !strings.Contains(test.denied.Error(), test.cause) {
			t.Errorf("%s: got %v, want %v with %q", name, test.denied, client.ErrForbidden, test.cause)
		}
	}
}

func TestAuthenticate(t *testing.T) {
	t.Parallel()
	clients := new(Clients)
	line := fmt.Appendf(nil, "app sha256:%x read prefix=app/ no-flush", sha256.Sum256([]byte(tokenOf("app"))))
	if err := clients.Set(line); err != nil {
		t.Fatal(err)
	}
	app := &Grant{Client: "app", Permissions: Metrics | Read, Prefix: []byte("app/"), NoFlush: true}
	required := func(token string) bool { return token == "secret" }
	optional := func(token string) bool { return token == "secret" || token == "" }
	for name, test := range map[string]struct {
		accepts func(string) bool
		token   string
		want    *Grant
	}{
		"the cluster token":               {required, "secret", Cluster},
		"a client's token":                {required, tokenOf("app"), app},
		"an unknown token":                {required, tokenOf("other"), nil},
		"no token":                        {required, "", nil},
		"a client's token while optional": {optional, tokenOf("app"), app},
		"an unknown token while optional": {optional, tokenOf("other"), Anonymous},
		"no token while optional":         {optional, "", Anonymous},
		"a cluster without a token":       {nil, "", Anonymous},
	} {
		if got := Authenticate(test.accepts, clients, test.token); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

func TestGrantCoversAnEarlierOneOnlyIfItHasLostNothing(t *testing.T) {
	t.Parallel()
	earlier := &Grant{Permissions: Read | Write, Prefix: []byte("app/")}
	for _, test := range []struct {
		now           Grant
		covers, reads bool
	}{
		{*earlier, true, true},
		{Grant{Client: "renamed", Permissions: all}, true, true},
		{Grant{Permissions: Read | Write, Prefix: []byte("a")}, true, true},
		{Grant{Permissions: Read | Write, NoFlush: true}, false, true},
		{Grant{Permissions: Read}, false, true},
		{Grant{Permissions: Write}, false, false},
		{Grant{Permissions: all, Prefix: []byte("app/1")}, false, false},
	} {
		covers, reads := test.now.Covers(earlier), test.now.CheckCovers(earlier, Read) == nil
		if covers != test.covers || reads != test.reads {
			t.Errorf("%+v covers everything: %t, and reads: %t; want %t and %t", test.now, covers, reads, test.covers, test.reads)
		}
	}
	if earlier.Covers(nil) || (*Grant)(nil).Covers(earlier) {
		t.Error("a missing grant covers another, or is covered by one")
	}
}
