// Package added decides which container runs each node whose store is in the shared volume of
// docker-compose.yml. A node never runs twice.
//
//   - A container of `docker compose run node` runs a new node: [Nodes.RunOneOff].
//   - A container of `up --scale node=N` gets a new host name when it is recreated, so it takes
//     over an existing member if it can: [Nodes.RunScaled].
//   - The service `added` runs the members that have no container: [Nodes.Resume]. It also stops the
//     containers that Compose skips when it changes the token or stops the cluster.
//   - A node that has left the cluster deletes its store.
//
// The containers coordinate through files beside the stores; see store.go.
package added

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// pollInterval is how often a container looks at the files of the others.
const pollInterval = 200 * time.Millisecond

// ErrNotMember is the error for a node that has left, was removed, or belongs to another cluster.
// Started again, it would join as a new member.
var ErrNotMember = errors.New("it is not a member of the cluster, and its store is unused")

// Cluster runs nodes and reports on their cluster. Its methods must be safe for concurrent use.
type Cluster interface {
	// Member waits for the cluster to answer. It returns the flags that keep a member's settings,
	// or ErrNotMember. A node that is still draining may have no flags and no error.
	Member(ctx context.Context, name string) (flags []string, err error)
	// Serve runs a node on the disk store in dir. It returns nil once ctx is done or the node has
	// left the cluster.
	Serve(ctx context.Context, name, dir string, flags []string) error
	// Running reports whether any seed responds.
	Running(ctx context.Context) bool
	// Log prints a message about a node.
	Log(name, message string)
}

// Nodes is one container's access to the added nodes.
type Nodes struct {
	// Dir has a store for each node name.
	Dir string
	// Token is this container's --token, or "".
	Token   string
	Cluster Cluster
}

// serve runs a node until ctx is done, the node has left the cluster, or stopReason is not "".
func (n Nodes) serve(ctx context.Context, s store, flags []string, stopReason func() string) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() {
		for sleep.For(ctx, pollInterval) {
			if reason := stopReason(); reason != "" {
				n.Cluster.Log(s.name, "stopping, because "+reason)
				cancel()
				return
			}
		}
	})
	if err := n.Cluster.Serve(ctx, s.name, s.path(""), flags); err != nil || ctx.Err() != nil {
		return err
	}
	return s.remove()
}
