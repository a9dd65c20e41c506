package added

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// seedStopWindow is how soon after `added` the seeds must stop to count as stopped with it.
	seedStopWindow = 5 * time.Second
	// shutdownLimit is below the stop_grace_period of docker-compose.yml.
	shutdownLimit = 25 * time.Second
)

// Resume runs each member that has no container, or whose container has a different token. It tries
// each store once, so a node that is stopped later stays stopped. It returns when ctx is done and the
// nodes have shut down. If the seeds stop at that time too, it also stops the nodes' containers.
func (n Nodes) Resume(ctx context.Context) error {
	stores, err := listStores(n.Dir)
	if err != nil {
		return err
	}
	var nodes sync.WaitGroup
	defer nodes.Wait()
	for _, s := range stores {
		nodes.Go(func() {
			if err := n.resume(ctx, s); err != nil && ctx.Err() == nil {
				n.Cluster.Log(s.name, "not running here: "+err.Error())
			}
		})
	}
	<-ctx.Done() // A service that exits would be restarted, and would fail `up --wait`.
	shutdown, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownLimit)
	defer cancel()
	return n.stopWithCluster(shutdown)
}

func (n Nodes) resume(ctx context.Context, s store) error {
	flags, membership := n.Cluster.Member(ctx, s.name)
	if membership != nil && !errors.Is(membership, ErrNotMember) {
		return membership
	}
	// The cluster has answered, so it accepts this container's token.
	if s.claimed(ctx) && isOtherToken(s.read(tokenFile), n.Token) {
		if err := s.stopContainer(ctx, "the cluster's token has changed; the service `added` takes over"); err != nil {
			return err
		}
	}
	if membership != nil {
		return membership
	}
	lock, err := s.lockUnclaimed(ctx)
	if err != nil {
		return err
	}
	defer lock.Close()
	return n.serve(ctx, s, flags, func() string {
		if s.claimed(ctx) {
			return "a container of the service `node` takes over"
		}
		return ""
	})
}

// stopWithCluster stops the containers of the service `node` if the seeds stop. Compose v2 skips
// them unless their profile is active, and they would outlive `down -v`.
func (n Nodes) stopWithCluster(ctx context.Context) error {
	stores, err := listStores(n.Dir)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(seedStopWindow)
	for {
		stores = slices.DeleteFunc(stores, func(s store) bool { return !s.claimed(ctx) })
		if len(stores) == 0 || !n.Cluster.Running(ctx) {
			break
		}
		if time.Now().After(deadline) || !sleep.For(ctx, pollInterval) {
			return nil
		}
	}
	var containers sync.WaitGroup
	for _, s := range stores {
		containers.Go(func() {
			if err := s.stopContainer(ctx, "the cluster has stopped; `docker compose up` resumes this node"); err != nil {
				n.Cluster.Log(s.name, err.Error())
			}
		})
	}
	containers.Wait()
	return nil
}
