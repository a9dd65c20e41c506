package roster

import (
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/watch/tracking"
)

// Redirection is the argument of the verb Redirect. Query.Caller is the tracking client.
type Redirection struct {
	Target int64 // the ID of the connection that gets the invalidations
	// Grant is that of the tracking client. It is set only in the query that searches for the target.
	Grant *auth.Grant `json:",omitempty"`
	tracking.Batch
}

// ClusterClient is an application that uses the nodes as a Redis Cluster; see internal/redis/discovery/slots.go.
type ClusterClient struct {
	ID     uint64
	Lister string // the node that answers its listings
	Epoch  uint64 // rises when the lister is replaced
}

// Announcement is the argument of the verb AnnounceClients.
type Announcement struct {
	Clients []ClusterClient
	// Masters has the nodes of a map that a client is about to get, in the order of their slots.
	Masters []string `json:",omitempty"`
}
