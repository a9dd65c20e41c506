package keyspace

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
)

// DoExclusively is [origin.Client.DoInParts] at journal 0, while the other journals are paused.
func (j *Journals) DoExclusively(ctx context.Context, req origin.Request) (format.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, format.SnapshotTimeout/2) // It ends before the pause expires.
	defer cancel()
	paused, err := j.Pause(ctx, false)
	if err != nil {
		return format.Answer{}, format.NotApplied(fmt.Errorf("pause the other transaction journals: %w", err))
	}
	defer paused.End(ctx)
	req.Group = 0
	return j.Client.DoInParts(ctx, req)
}
