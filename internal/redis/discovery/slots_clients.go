package discovery

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/redis/roster"
)

const (
	// clientLease is how long a client is remembered after the last announcement of it.
	clientLease = time.Minute
	// maxClients bounds the registry. Further clients count as standalone.
	maxClients = 1 << 15
)

// registry holds the known cluster clients. Its zero value is ready to use, and it is safe for concurrent use.
type registry struct {
	mu      sync.Mutex // guards clients
	clients map[uint64]registration
}

type registration struct {
	roster.ClusterClient
	renewed time.Time
	// announced is the topology under which this node has last told the others of the client.
	announced *Topology
}

// supersedes orders the choices of a lister. A replacement wins. Nodes choose the first name of their map, so
// among independent choices the later name wins: the earlier one is missing from a map that a client may hold.
func supersedes(a, b roster.ClusterClient) bool {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Lister, b.Lister)) > 0
}

func (r *registry) find(id uint64) (registration, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, known := r.clients[id]
	return found, known
}

// renew adds or updates a client. announced is nil unless this node has just announced it.
func (r *registry) renew(c roster.ClusterClient, announced *Topology) {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry, known := r.clients[c.ID]
	if !known && len(r.clients) >= maxClients {
		return
	}
	if !known || supersedes(c, entry.ClusterClient) {
		entry = registration{ClusterClient: c}
	}
	entry.renewed = time.Now()
	entry.announced = cmp.Or(announced, entry.announced)
	if r.clients == nil {
		r.clients = map[uint64]registration{}
	}
	r.clients[c.ID] = entry
}

func (r *registry) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	oldest := time.Now().Add(-timelimit.Of(clientLease))
	maps.DeleteFunc(r.clients, func(_ uint64, entry registration) bool { return entry.renewed.Before(oldest) })
}
