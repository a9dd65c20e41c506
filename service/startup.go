package service

import "context"

// AwaitStartup blocks while a new node finds out whether to rejoin a cluster or create one, or until ctx
// is done. That takes a few seconds at most, and clients would not expect errors from a single node.
func (s *Service) AwaitStartup(ctx context.Context) {
	if s.Startup == nil {
		return
	}
	select {
	case <-s.Startup: // This is the usual case, and it takes no lock.
		return
	default:
	}
	select {
	case <-s.Startup:
	case <-ctx.Done():
	}
}
