package recovery

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A restarted member calls the others before it serves. Any call exchanges the witnesses' notes, so an old copy on
// either side is found before a third node counts both votes.
//
// A majority of old copies of one age looks like a cluster that restarts with a member down, and that must serve. So the
// waits for the remaining members are limited.

// PurgesQuestion is that call. Its name is part of the peer protocol.
const PurgesQuestion peer.Question[struct{}, struct{}] = "purges"

const (
	// startCheckTimeout is how long a starting node waits for members that gossip takes to be up.
	startCheckTimeout = time.Second
	// coldStartWait is how long it waits for all members if none serves yet.
	coldStartWait = 5 * time.Second
)

// answerStart answers a member that is starting. Package peer has exchanged the notes by then.
func answerStart(context.Context, struct{}) (struct{}, error) { return struct{}{}, nil }

// checkStart returns ErrSetBack if a member knows that the store is an old copy.
func (r *Manager) checkStart(ctx context.Context) error {
	began := time.Now()
	for {
		incomplete, err := r.callMembers(ctx)
		if err != nil {
			return err
		}
		waits := incomplete && r.isColdStart() && time.Since(began) < coldStartWait
		if !waits || !sleep.For(ctx, quarantineCheck) {
			return nil
		}
	}
}

// callMembers reports whether some member has not answered.
func (r *Manager) callMembers(ctx context.Context) (incomplete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	answers, _, _ := member.AskAll(ctx, r.Self, PurgesQuestion, struct{}{})
	for _, m := range member.Active(r.Self.Keeper.State()) {
		_, answered := answers[m.Name]
		if !answered && m.Name != r.Self.Name {
			incomplete = true
		}
	}
	return incomplete, r.rolledBack()
}

// isColdStart reports whether the whole cluster may just have been restored, and no member serves yet.
func (r *Manager) isColdStart() bool {
	serves := func(n membership.Node) bool { return n.Member && n.Status != membership.Down }
	return r.Witness != nil && !r.Witness.Vouched() && !slices.ContainsFunc(r.Self.Pool.View().Nodes(), serves)
}
