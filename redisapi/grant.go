package redisapi

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
)

// grantAge is the interval at which tokens are rechecked, and so the longest that a connection stays open after
// its token is revoked.
const grantAge = time.Second

// authorize returns the grant for a token, or nil if the token is unknown.
func (s *Server) authorize(token string) *auth.Grant {
	return auth.Authenticate(s.cfg.Accepts, (*auth.Clients)(s.cfg.Clients), token)
}

// admit sets the connection's token and the permissions that it grants. The token is "" for a client that has
// not authenticated.
func (c *conn) admit(token string) {
	grant := c.s.authorize(token)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token = token
	c.grant = grant
	c.session.Grant = grant
	c.wider.Store(nil)
	c.in.Unauthenticated = grant == nil
}

// keepsGrant reports whether the connection's token still allows all that it did. If it allows more, that takes effect
// with the next command. Any goroutine may call it.
func (c *conn) keepsGrant(authorize func(token string) *auth.Grant) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	has := authorize(c.token)
	c.wider.Store(nil)
	if !has.Covers(c.grant) {
		return false
	}
	if !has.Equal(c.grant) {
		c.wider.Store(has)
	}
	return true
}

// adoptWiderGrant applies the permissions that keepsGrant has found. Only the serving goroutine may call it.
func (c *conn) adoptWiderGrant() {
	if c.wider.Load() == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if grant := c.wider.Swap(nil); grant != nil {
		c.grant = grant
		c.session.Grant = grant
	}
}

// expel periodically closes the connections whose tokens were revoked or have lost a permission, until
// ctx is done. Their clients must reconnect and authenticate again. A check on each command would not be
// enough, because a subscriber may never send another.
func (s *Server) expel(ctx context.Context) {
	if s.cfg.Accepts == nil {
		return
	}
	tick := time.NewTicker(grantAge)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		grants := map[string]*auth.Grant{} // Lookups are cached, because most connections use the same token.
		authorize := func(token string) *auth.Grant {
			grant, looked := grants[token]
			if !looked {
				grant = s.authorize(token)
				grants[token] = grant
			}
			return grant
		}
		for other := range s.conns.All() {
			if c := other.(*conn); !c.keepsGrant(authorize) {
				c.disconnect()
			}
		}
	}
}
