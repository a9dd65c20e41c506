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
	c.in.Unauthenticated = grant == nil
}

// expel periodically closes the connections whose tokens were revoked or now grant different permissions, until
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
		for other := range s.conns.All() {
			c := other.(*conn)
			c.mu.Lock()
			token, had := c.token, c.grant
			c.mu.Unlock()
			has, looked := grants[token]
			if !looked {
				has = s.authorize(token)
				grants[token] = has
			}
			if !has.Equal(had) {
				c.disconnect()
			}
		}
	}
}
