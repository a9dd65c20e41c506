package service

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/service/top"
)

// noticedWait is how long requests must have waited for the pool, together, to count as one shortage.
const noticedWait = 250 * time.Millisecond

// Connection is a client of a front end.
type Connection struct {
	*httpconn.Conn
	Name string
}

// Holders describes what a front end's clients hold, so that top can name them when memory is short.
type Holders struct {
	Protocol    string
	Connections func() []Connection
	// Lasting returns the front end's parts of the Ledger, and Refusals counts how often those have not sufficed.
	Lasting  func() []top.Holding
	Refusals func() int64
}

// ReportHolders adds a front end's clients to the findings of top.
func (s *Service) ReportHolders(h Holders) {
	s.Top.AddMemorySource(top.MemorySource{
		Budget:    "request memory for " + h.Protocol,
		Size:      func() int { return int(s.Memory.Size()) },
		Shortages: s.Memory.Shortages,
		Holdings: func() []top.Holding {
			return []top.Holding{h.sum("large requests and unread replies", (*httpconn.Conn).Held)}
		},
	})
	s.Top.AddMemorySource(top.MemorySource{
		Budget: "work memory",
		Size:   s.pool.Capacity,
		Shortages: func() int64 {
			stats := s.pool.Stats()
			return stats.Refused + int64(stats.Waited/noticedWait) + h.Refusals()
		},
		Holdings: func() []top.Holding {
			held := s.pool.BytesByClient()
			return append(h.Lasting(), h.sum("the commands and replies of "+h.Protocol+" clients", func(c *httpconn.Conn) int { return held[c] }))
		},
	})
}

func (h *Holders) sum(what string, bytesOf func(*httpconn.Conn) int) top.Holding {
	holding := top.Holding{What: what}
	for _, c := range h.Connections() {
		bytes := bytesOf(c.Conn)
		holding.Bytes += bytes
		holding.Offer(c.Conn, c.Name, bytes)
	}
	return holding
}
