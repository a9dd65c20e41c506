package topology

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// ErrPostponed is returned by Config.CheckJoin or Config.CheckCreate to refuse for now. It does not stop the keeper.
var ErrPostponed = errors.New("the join is postponed")

// checkJoin makes Run fail if Config.CheckJoin finds that this node must not join the ring in a received message. It
// does nothing once the node has been admitted. Members admit a node only after it has accepted their ring.
func (k *Keeper) checkJoin(ctx context.Context, in *Knowledge) error {
	known := k.hardState()
	if k.cfg.CheckJoin == nil || known.wasMember() {
		return nil
	}
	records := in.Records
	if len(records) == 0 {
		records = known.Records
	}
	if len(records) == 0 {
		return nil
	}
	members := records[len(records)-1].Members
	if slices.ContainsFunc(members, func(m ring.Member) bool { return m.Storage == k.cfg.Storage }) {
		return nil
	}
	err := k.cfg.CheckJoin(ctx, members)
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrPostponed) {
		select {
		case k.fatal <- err:
		default:
		}
	}
	return err
}

// Notes is state of another package that every member must have from the moment that it is admitted. It travels in
// the same messages as the ring, so it should be small. The methods are called concurrently.
type Notes interface {
	// ForJoiners returns the state of this node, which has a ring. It may be nil.
	ForJoiners() json.RawMessage
	// Adopt durably replaces the state of this node, which has not been admitted yet.
	Adopt(ctx context.Context, notes json.RawMessage) error
}

// adoptNotes must succeed before this node adopts the ring in a received message.
func (k *Keeper) adoptNotes(ctx context.Context, in *Knowledge) error {
	if k.cfg.Notes == nil || in.version() == 0 || k.hardState().wasMember() {
		return nil
	}
	return k.cfg.Notes.Adopt(ctx, in.Notes)
}
