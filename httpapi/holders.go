package httpapi

import (
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/top"
)

// holders returns the functions that list the clients that hold memory, for /v1/top.
func (s *Server) holders() service.Holders {
	return service.Holders{Protocol: "HTTP", Connections: s.connections, Lasting: s.unreadEvents, Refusals: s.watchWaits}
}

func (s *Server) connections() (all []service.Connection) {
	for c := range s.conns.All() {
		all = append(all, service.Connection{Conn: c.(*httpconn.Conn)})
	}
	return all
}

func (s *Server) unreadEvents() []top.Holding {
	ledger := s.service.Ledger
	holding := top.Holding{What: "unread watch events", Bytes: ledger.Held(clientmem.WatchEvents) + ledger.Held(clientmem.WatchKeys)}
	if hub := s.service.Watches; hub != nil {
		for conn, bytes := range hub.BytesByClient() {
			holding.Offer(conn, "", bytes)
		}
	}
	return []top.Holding{holding}
}

func (s *Server) watchWaits() int64 {
	if s.service.Watches == nil {
		return 0
	}
	return s.service.Watches.Stats().MemoryWaits
}
