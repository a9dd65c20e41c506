package top

import (
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/client"
)

const (
	// shortageAge is how long the holders of memory are reported after requests have lacked it.
	shortageAge = 2 * periodSeconds * time.Second
	// A holding is named from this fraction of its budget on.
	noticedFraction = 8
)

// MemorySource describes some of the holders of one memory budget.
type MemorySource struct {
	Budget string // its name, such as "work memory"
	Size   func() int
	// Shortages returns a counter that grows while requests wait for the budget or fail for lack of it.
	Shortages func() int64
	// Holdings is only called during a shortage, so it may visit all clients.
	Holdings func() []Holding
}

// Holding is the memory that is held for one purpose.
type Holding struct {
	What  string // a plural noun, such as "subscriptions"
	Bytes int

	// The client that holds the most, if it is known:
	conn   net.Conn
	name   string
	weight int
}

// Offer makes a client the largest holder if its weight, in any unit, is the highest so far.
func (h *Holding) Offer(conn net.Conn, name string, weight int) {
	if weight > h.weight {
		h.conn = conn
		h.name = name
		h.weight = weight
	}
}

// holder is a Holding in a report.
type holder struct {
	Budget, What string
	Bytes, Size  int
	Largest      client.Caller
}

func (h *holder) describe() string {
	text := fmt.Sprintf("%s is short of %s: %s hold %s of its %s", h.Largest.Node, h.Budget, h.What,
		humanize.IBytes(uint64(h.Bytes)), humanize.IBytes(uint64(h.Size)))
	switch c := h.Largest; {
	case c.ClientName != "":
		text += fmt.Sprintf("; the largest holder is %q (%s)", c.ClientName, c.Client)
	case c.Client != "":
		text += "; the largest holder is " + c.Client
	}
	return text
}

// shortages remembers what held each budget when requests last lacked it, because the holder may be gone
// by the time that somebody asks.
type shortages struct {
	mu      sync.Mutex // guards sources
	sources []*shortage
}

type shortage struct {
	MemorySource
	count   int64
	at      time.Time
	holders []holder
}

// AddMemorySource adds holders of memory to the findings.
func (m *Monitor) AddMemorySource(source MemorySource) {
	m.shortages.mu.Lock()
	defer m.shortages.mu.Unlock()
	m.shortages.sources = append(m.shortages.sources, &shortage{MemorySource: source})
}

// checkMemory notes new shortages, and returns the holders of the recent ones.
func (m *Monitor) checkMemory() (recent []holder) {
	m.shortages.mu.Lock()
	defer m.shortages.mu.Unlock()
	for _, s := range m.shortages.sources {
		if count := s.Shortages(); count != s.count {
			s.count = count
			if holders := m.holdersOf(&s.MemorySource); len(holders) > 0 {
				s.holders = holders
				s.at = time.Now()
			}
		}
		if time.Since(s.at) < shortageAge {
			recent = append(recent, s.holders...)
		}
	}
	return recent
}

func (m *Monitor) holdersOf(source *MemorySource) (holders []holder) {
	size := source.Size()
	for _, h := range source.Holdings() {
		if h.Bytes >= size/noticedFraction {
			largest := m.caller(&Request{Conn: h.conn, ClientName: h.name})
			holders = append(holders, holder{Budget: source.Budget, What: h.What, Bytes: h.Bytes, Size: size, Largest: largest})
		}
	}
	return holders
}
