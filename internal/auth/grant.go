// Package auth authenticates clients by token and decides what they may do. Every protocol asks it,
// so a token has the same permissions everywhere. Anything it does not recognize is denied.
package auth

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// Permission is a set of permissions.
type Permission uint8

// The permissions.
const (
	Metrics Permission = 1 << iota // see the cluster's status; every token has it
	Read
	Write
	Admin // change the cluster

	all = Metrics | Read | Write | Admin
)

// Names returns the permissions in p as the token file spells them.
func (p Permission) Names() (names []string) {
	for i, name := range []string{"metrics", "read", "write", "admin"} {
		if p&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Grant is what an authenticated client may do. It must not be modified. The errors of its Check
// methods match client.ErrForbidden.
type Grant struct {
	Client      string // the client's name
	Permissions Permission
	Prefix      []byte // limits Read and Write to keys and channels with this prefix
	// NoFlush excludes flushes and range deletions from Write. Only the node that the client is connected to
	// starts those, so it is not sent to other nodes.
	NoFlush bool
}

// The grants of clients that are not in the token file.
var (
	Cluster   = &Grant{Client: "cluster token", Permissions: all}
	Anonymous = &Grant{Client: "no token", Permissions: all}
)

// Authenticate returns the grant for a token, or nil if the token is unknown. accepts recognizes
// the cluster token; if it is nil or accepts "", no token is required. clients may be nil.
func Authenticate(accepts func(token string) bool, clients *Clients, token string) *Grant {
	switch {
	case accepts == nil:
		return Anonymous
	case token != "" && accepts(token):
		return Cluster
	}
	if found := clients.find(token); found != nil {
		return found
	}
	if accepts("") { // a client with a wrong token could simply omit it
		return Anonymous
	}
	return nil
}

// Named reports whether name is the client's name. The cluster token has none.
func (g *Grant) Named(name string) bool { return g != Cluster && g.Client == name }

// AcceptsUser reports whether the token may be sent with a user name, which must be "default" or the client's name.
func (g *Grant) AcceptsUser(name string) bool { return name == "default" || g.Named(name) }

// Equal reports whether two grants give the same client the same access. Either may be nil.
func (g *Grant) Equal(other *Grant) bool {
	if g == nil || other == nil {
		return g == other
	}
	sameLimits := bytes.Equal(g.Prefix, other.Prefix) && g.NoFlush == other.NoFlush
	return g.Client == other.Client && g.Permissions == other.Permissions && sameLimits
}

// Check returns an error unless the client has at least one of the permissions.
func (g *Grant) Check(anyOf Permission) error {
	if g.Permissions&anyOf == 0 {
		return g.deny("lacks the %s permission", strings.Join(anyOf.Names(), " or "))
	}
	return nil
}

// Covers reports whether the client may do all that an earlier grant allowed. Either may be nil, which covers only nil.
func (g *Grant) Covers(earlier *Grant) bool {
	if g == nil || earlier == nil {
		return g == earlier
	}
	return g.CheckCovers(earlier, all) == nil
}

// CheckCovers returns an error unless the client may do all that an earlier grant allowed with some permissions.
func (g *Grant) CheckCovers(earlier *Grant, permissions Permission) error {
	used := earlier.Permissions & permissions
	if lost := used &^ g.Permissions; lost != 0 {
		return g.deny("lacks the %s permission", strings.Join(lost.Names(), " and "))
	}
	if used&Write != 0 && g.NoFlush && !earlier.NoFlush {
		return g.CheckMassDeletion()
	}
	if used&(Read|Write) != 0 {
		return g.CheckKey(earlier.Prefix)
	}
	return nil
}

// CheckKey returns an error if a key is outside the client's prefix.
func (g *Grant) CheckKey(key []byte) error {
	if !bytes.HasPrefix(key, g.Prefix) {
		return g.deny("may only use keys that begin with %q", g.Prefix)
	}
	return nil
}

// CheckAllKeys returns an error if the client is limited to a prefix.
func (g *Grant) CheckAllKeys() error {
	if g.Prefix != nil {
		return g.deny("may only use keys that begin with %q, but this request covers all keys", g.Prefix)
	}
	return nil
}

// CheckMassDeletion returns an error if the client may delete only keys that it names.
func (g *Grant) CheckMassDeletion() error {
	if g.NoFlush {
		return g.deny("may not flush a database or delete a range, because its token has %s", NoFlushField)
	}
	return nil
}

// CheckOp returns an error unless the client may perform op. Unknown verbs, and those that nodes
// use among themselves, are denied to every client.
func (g *Grant) CheckOp(op *kv.Op) error {
	var needs Permission
	switch op.Verb {
	case kv.Get:
		needs = Read
	case kv.Put, kv.Delete, kv.Update:
		needs = Write
	default:
		return g.deny("may not perform operation %d (%s)", op.Verb, op.Verb)
	}
	if err := g.Check(needs); err != nil {
		return err
	}
	return g.CheckKey(op.Key)
}

// CheckListing returns an error unless the client may list the keys with a prefix. A wider listing
// is denied rather than filtered, because the client would take the result for complete.
func (g *Grant) CheckListing(prefix []byte) error {
	if err := g.Check(Read); err != nil {
		return err
	}
	if !bytes.HasPrefix(prefix, g.Prefix) {
		return g.deny("may only list keys that begin with %q: ask for that prefix", g.Prefix)
	}
	return nil
}

// SwitchChannel tells Sentinel clients where to connect, and so where to send their tokens.
const SwitchChannel = "+switch-master"

// CheckPublish returns an error unless the client may publish to a channel.
func (g *Grant) CheckPublish(channel []byte) error {
	if string(channel) == SwitchChannel && g.Check(Admin) != nil {
		return g.deny("needs the admin permission to publish to %s", SwitchChannel)
	}
	return g.checkChannel(Write, channel)
}

// CheckSubscribe returns an error unless the client may subscribe to all channels with a prefix.
func (g *Grant) CheckSubscribe(prefix []byte) error { return g.checkChannel(Read, prefix) }

func (g *Grant) checkChannel(needs Permission, channel []byte) error {
	if err := g.Check(needs); err != nil {
		return err
	}
	if !bytes.HasPrefix(channel, g.Prefix) {
		return g.deny("may only use channels that begin with %q", g.Prefix)
	}
	return nil
}

func (g *Grant) deny(format string, args ...any) error {
	return validate.Errorf(client.ErrForbidden, "client %s %s", g.Client, fmt.Sprintf(format, args...))
}
