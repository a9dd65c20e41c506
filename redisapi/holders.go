package redisapi

import (
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/top"
)

// holders tells top which clients hold memory.
func (s *Server) holders() service.Holders {
	return service.Holders{Protocol: "Redis", Connections: s.connections, Lasting: s.lastingHoldings, Refusals: s.service.Ledger.Refusals}
}

func (s *Server) connections() (all []service.Connection) {
	for _, c := range s.clientsWhere() {
		c.mu.Lock()
		all = append(all, service.Connection{Conn: c.Conn, Name: c.about.name})
		c.mu.Unlock()
	}
	return all
}

func (s *Server) lastingHoldings() []top.Holding {
	ledger := s.service.Ledger
	subscriptions := top.Holding{What: "subscriptions", Bytes: ledger.Held(clientmem.Subscriptions)}
	keys := top.Holding{What: "tracked keys", Bytes: ledger.Held(clientmem.TrackedKeys)}
	messages := top.Holding{What: "unread messages", Bytes: ledger.Held(clientmem.Messages)}
	for _, c := range s.clientsWhere() {
		who := c.subs.receiver.Load()
		if who == nil {
			continue
		}
		c.mu.Lock()
		name := c.about.name
		tracked := c.tracking.active
		c.mu.Unlock()
		var trackedKeys, prefixBytes int
		if tracked != nil {
			trackedKeys, prefixBytes = tracked.client.Size()
		}
		subscriptions.Offer(c.Conn, name, int(who.charged.Load())+prefixBytes)
		keys.Offer(c.Conn, name, trackedKeys)
		messages.Offer(c.Conn, name, who.unread())
	}
	return []top.Holding{subscriptions, keys, messages}
}
