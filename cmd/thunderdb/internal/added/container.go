package added

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"
)

// InService reports whether the name of a Compose service resolves to this container. That is so
// for the containers of `up`, but not for those of `run`.
func InService(ctx context.Context, service string) bool {
	// Docker answers at once if the service has a container, and otherwise asks the host's resolver.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	containers, err := net.DefaultResolver.LookupIP(ctx, "ip4", service)
	if err != nil {
		return false
	}
	own, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(own, func(addr net.Addr) bool {
		network, ok := addr.(*net.IPNet)
		return ok && slices.ContainsFunc(containers, network.IP.Equal)
	})
}

// RunOneOff runs a node until ctx is done, the node has left the cluster, or [Nodes.Resume] stops
// it. It fails if the node runs elsewhere.
func (n Nodes) RunOneOff(ctx context.Context, name string) error {
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		return err
	}
	s := store{n.Dir, name}
	lock, err := tryLock(s.path(runLock))
	if err != nil {
		return fmt.Errorf("run %s: %w", name, err)
	}
	defer lock.Close()
	claim, err := s.claim(ctx, n.Token)
	if err != nil {
		return fmt.Errorf("run %s: %w", name, err)
	}
	defer claim.Close()
	if err := s.write(oneOffFile, "run"); err != nil {
		return err
	}
	return n.serveClaimed(ctx, s, nil)
}

// RunScaled is like [Nodes.RunOneOff], but prefers a member whose scaled container is gone, even if
// [Nodes.Resume] runs it. Only if there is none does it add a node called name.
func (n Nodes) RunScaled(ctx context.Context, name string) error {
	stores, err := listStores(n.Dir)
	if err != nil {
		return err
	}
	own := store{n.Dir, name}
	if i := slices.Index(stores, own); i > 0 { // A restarted container tries its own node first.
		stores[0], stores[i] = stores[i], stores[0]
	}
	for _, s := range stores {
		if s.read(oneOffFile) != "" {
			continue
		}
		flags, err := n.Cluster.Member(ctx, s.name)
		if err == nil && len(flags) == 0 { // The node is draining, so the service `added` runs it.
			continue
		}
		if err == nil {
			err = n.takeOver(ctx, s, flags)
		}
		if !errors.Is(err, ErrNotMember) && !errors.Is(err, errInUse) {
			return err
		}
	}
	return n.takeOver(ctx, own, nil)
}

// takeOver claims a node, waits for the service `added` to release it, and runs it.
func (n Nodes) takeOver(ctx context.Context, s store, flags []string) error {
	claim, err := s.claim(ctx, n.Token)
	if err != nil {
		return fmt.Errorf("run %s: %w", s.name, err)
	}
	defer claim.Close()
	lock, err := awaitLock(ctx, s.path(runLock))
	if err != nil {
		return fmt.Errorf("run %s: %w", s.name, err)
	}
	defer lock.Close()
	if isLocked(s.path(engineLock)) { // Containers of release d0a25a59 take no other lock.
		return fmt.Errorf("run %s: %w", s.name, errInUse)
	}
	return n.serveClaimed(ctx, s, flags)
}

func (n Nodes) serveClaimed(ctx context.Context, s store, flags []string) error {
	return n.serve(ctx, s, flags, func() string { return s.read(stopFile) })
}
