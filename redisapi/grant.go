package redisapi

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
)

// grantAge is how long a connection may go on after its token was taken away.
const grantAge = time.Second

// authorize returns the grant for a token, or nil if the token is unknown.
func (s *Server) authorize(token string) *auth.Grant {
	return auth.Authenticate(s.cfg.Accepts, (*auth.Clients)(s.cfg.Clients), token)
}

// admit has the client be the one with a token; "" is for who has shown none.
func (c *conn) admit(token string) {
	grant := c.s.authorize(token)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token, c.grant, c.session.Grant, c.in.Unauthenticated = token, grant, grant, grant == nil
}

// expel ends connections whose tokens give something else than they did, until ctx ends. Clients
// connect again, and show what they have now. It asks by itself, for a client may only listen.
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
		grants := map[string]*auth.Grant{} // most connections show the same token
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
