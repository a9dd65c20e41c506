package service

import (
	"context"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/scriptstore"
)

// countedNode knows its numbers of keys. A session then needs no listing, which has a permission check of its own.
type countedNode struct{ *fakeNode }

func (countedNode) Count(context.Context) ([]node.KeyCount, error) {
	return []node.KeyCount{{Keys: 1, Agreed: true}}, nil
}

func (countedNode) CountSlots(context.Context, keyhash.SlotRange) (node.KeyCount, error) {
	return node.KeyCount{Keys: 1}, nil
}

func (countedNode) Flush(context.Context, int) error { return nil }

// The SHA-1 of the script "return".
const emptyScriptSHA = "63143b6f8007b98c53ca2149822777b3566f9241"

func runScriptCommand(s *Session, name string, rest ...string) error {
	for _, cmd := range ScriptCommands() {
		if cmd.Name == "script|"+name {
			_, err := s.Scripting.Run(cmd, append(arguments("script", name), arguments(rest...)...))
			return err
		}
	}
	panic("unknown command SCRIPT " + name)
}

func TestRequestsWithoutNamedKeysCheckPermissions(t *testing.T) {
	t.Parallel()
	grants := []*auth.Grant{
		{Client: "reader", Permissions: auth.Read},
		{Client: "writer", Permissions: auth.Write},
		{Client: "prefixed", Permissions: auth.Read | auth.Write, Prefix: []byte("app/")},
		{Client: "full", Permissions: auth.Read | auth.Write},
	}
	slots := keyhash.SlotRangeOf(0, 1)
	listed := &node.Page{Entries: []node.Listed{{Entry: kv.Entry{Key: []byte("app/k")}}}}
	for _, test := range []struct {
		name    string
		allowed string
		request func(*Session) error
	}{
		{"Size", "reader full", func(s *Session) error {
			_, err := s.Size()
			return err
		}},
		{"CountSlots", "reader full", func(s *Session) error {
			_, err := s.CountSlots(t.Context(), slots)
			return err
		}},
		{"FlushSlots", "full", func(s *Session) error { return s.FlushSlots(slots) }},
		{"DeleteListed", "writer prefixed full", func(s *Session) error { return s.DeleteListed(listed) }},
		{"SCRIPT LOAD", "reader prefixed full", func(s *Session) error { return runScriptCommand(s, "load", "return") }},
		{"SCRIPT EXISTS", "reader prefixed full", func(s *Session) error { return runScriptCommand(s, "exists", emptyScriptSHA) }},
		{"SCRIPT SHOW", "reader full", func(s *Session) error { return runScriptCommand(s, "show", emptyScriptSHA) }},
	} {
		for _, grant := range grants {
			n := newFakeNode(t)
			n.Entries["app/k"] = kv.Entry{}
			s := open(t, countedNode{n})
			if err := runScriptCommand(s, "load", "return"); err != nil {
				t.Fatal(err)
			}
			n.calls = nil
			s.Grant = grant

			err := test.request(s)

			allowed := strings.Contains(test.allowed, grant.Client)
			refused := err != nil && strings.Contains(err.Error(), "client "+grant.Client) && len(n.calls) == 0
			if allowed && err != nil {
				t.Errorf("%s as %s: %v, want success", test.name, grant.Client, err)
			}
			if !allowed && !refused {
				t.Errorf("%s as %s: %v after %d calls of the node, want a refusal before any", test.name, grant.Client, err, len(n.calls))
			}
		}
	}
}

// Each class has its own limits, so a reader cannot displace the scripts that writers have loaded.
func TestScriptThatAReaderLoadsCountsAsEvaluated(t *testing.T) {
	t.Parallel()
	index := namespace.Internal.Key([]byte("scripts/" + emptyScriptSHA[:1]))
	for permissions, class := range map[auth.Permission]scriptstore.Class{
		auth.Read:              scriptstore.Evaluated,
		auth.Read | auth.Write: scriptstore.Loaded,
	} {
		n := newFakeNode(t)
		s := open(t, n)
		s.Grant = &auth.Grant{Permissions: permissions}
		if err := runScriptCommand(s, "load", "return"); err != nil {
			t.Fatal(err)
		}
		want := string(class) + emptyScriptSHA
		if got := n.Internal[string(index)].Value; string(got) != want {
			t.Errorf("with the permissions %v, the index is %q, want %q", permissions.Names(), got, want)
		}
	}
}

// Priority delays the writes of other clients.
func TestWatchAsksForPriorityOnlyWithTheWritePermission(t *testing.T) {
	t.Parallel()
	for permissions, want := range map[auth.Permission]bool{auth.Read: false, auth.Read | auth.Write: true} {
		s := open(t, newFakeNode(t))
		s.Grant = &auth.Grant{Permissions: permissions}
		starved := watchRetries{keys: []string{"a", "b"}, attempts: priorityAttempts, journaled: true}
		starved.begin(s, arguments("a", "b"))
		if asked := starved.attempts < priorityAttempts; asked != want {
			t.Errorf("with the permissions %v, WATCH asked for priority: %t, want %t", permissions.Names(), asked, want)
		}
	}
}
