package httpapi

import (
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
)

// Clients holds the client tokens and their permissions. The zero value is empty, and Set loads a
// token file. It is safe for concurrent use.
type Clients auth.Clients

// Set replaces all clients with those of a token file (see docs/operate/security.md). If a line is invalid,
// nothing changes.
func (c *Clients) Set(text []byte) error { return (*auth.Clients)(c).Set(text) }

// grantOf returns the current permissions of the client that sent w's request.
func grantOf(w http.ResponseWriter) *auth.Grant { return w.(*response).grant.Load() }

// whoAmI serves GET /v1/whoami.
func (s *Server) whoAmI(w http.ResponseWriter, _ *http.Request) error {
	g := grantOf(w)
	doc := client.Identity{Client: g.Client, Rights: g.Permissions.Names(), NoFlush: g.NoFlush}
	doc.Prefix, doc.PrefixB64 = textOrBytes(g.Prefix)
	return s.writeJSON(w, doc)
}

// checkRequest returns an error if the method and path alone show that a request is forbidden.
func checkRequest(g *auth.Grant, to *route, needs auth.Permission, r *http.Request) error {
	err := g.Check(needs)
	switch {
	case err != nil, g.Prefix == nil, needs&(auth.Read|auth.Write) == 0, to.checksKeys:
		return err
	case to.hasKey:
		return g.CheckKey([]byte(strings.TrimPrefix(r.URL.Path, to.prefix)))
	}
	return g.CheckAllKeys()
}

// Grant holds a client's permissions. It lets programs enforce them when serving another protocol.
type Grant struct{ grant *auth.Grant }

// Authorize returns the grant for a token, and false if the token is unknown. accepts and clients
// are as in Config.
func Authorize(accepts func(token string) bool, clients *Clients, token string) (Grant, bool) {
	g := auth.Authenticate(accepts, (*auth.Clients)(clients), token)
	return Grant{g}, g != nil
}

// Named reports whether name is the client's name in the token file.
func (g Grant) Named(name string) bool { return g.grant.Named(name) }

// Same reports whether two grants give the same client the same access.
func (g Grant) Same(other Grant) bool { return g.grant.Equal(other.grant) }

// CheckOp returns an error unless the client may perform an operation.
func (g Grant) CheckOp(op *kv.Op) error { return g.grant.CheckOp(op) }

// CheckListing returns an error unless the client may list the keys with a prefix.
func (g Grant) CheckListing(prefix []byte) error { return g.grant.CheckListing(prefix) }

// CheckPublish returns an error unless the client may publish to a channel.
func (g Grant) CheckPublish(channel []byte) error { return g.grant.CheckPublish(channel) }

// CheckSubscribe returns an error unless the client may subscribe to all channels with a prefix.
func (g Grant) CheckSubscribe(channels []byte) error { return g.grant.CheckSubscribe(channels) }
