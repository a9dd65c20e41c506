package roster

import (
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

// Redirection is the argument of the verb Redirect. Query.Caller is the tracking client.
type Redirection struct {
	Target int64 // the ID of the connection that gets the invalidations
	// Grant is that of the tracking client. It is set only in the query that searches for the target.
	Grant *auth.Grant `json:",omitempty"`
	tracking.Batch
}
