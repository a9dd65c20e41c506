package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// LeaseKey is the key of the lease that elects one node to take a cluster's scheduled backups. Its value is a
// [State] in JSON.
const LeaseKey = "thunderdb/backup"

const (
	// leaseTTL is how long the lease lasts unless it is renewed.
	leaseTTL   = 30 * time.Second
	renewEvery = leaseTTL / 6
)

// State names the node that takes the scheduled backups, and gives its latest result.
type State struct {
	Node  string    `json:"node"`
	Last  time.Time `json:"last,omitzero"`   // the start time of the last successful backup
	Error string    `json:"error,omitempty"` // the error from the latest attempt, if it failed
	// Running is set while the node works on a backup, so that a long retry is not duplicated.
	Running bool `json:"running,omitempty"`
}

// lease is the value of LeaseKey.
type lease struct {
	State
	// These describe the step that the holder is working on.
	Step        string  `json:"step,omitempty"`
	Share       float64 `json:"share,omitempty"`
	SecondsLeft int64   `json:"seconds_left,omitempty"`
}

func newLease(state State, step progress.Step) lease {
	return lease{State: state, Step: step.Name, Share: step.Share, SecondsLeft: int64(step.Left / time.Second)}
}

func (l *lease) step() progress.Step {
	return progress.Step{Name: l.Step, Estimate: progress.Estimate{Share: l.Share, Left: time.Duration(l.SecondsLeft) * time.Second}}
}

// acquire takes or renews the lease for mine.Node for leaseTTL, unless another node holds it. With takeOver, it
// also takes the lease from an idle holder that reports an error. It returns the holder's lease, or the zero
// value if the holder is unknown.
func acquire(ctx context.Context, db *client.Client, mine lease, takeOver bool) (lease, error) {
	value, err := json.Marshal(mine)
	if err != nil {
		return lease{}, err
	}
	unless := client.IfNoneMatch("*")
	switch item, err := db.Get(ctx, LeaseKey); {
	case errors.Is(err, client.ErrNotFound):
	case err != nil:
		return lease{}, err
	default:
		var held lease
		if err := json.Unmarshal(item.Value, &held); err != nil {
			return lease{}, fmt.Errorf("key %s is reserved for the backup lease but holds another value; delete it: %w", LeaseKey, err)
		}
		if held.Node != mine.Node && (!takeOver || held.Error == "" || held.Running) {
			return held, nil
		}
		unless = client.IfMatch(item.ETag)
	}
	_, err = db.Put(ctx, LeaseKey, value, unless, client.TTL(leaseTTL), client.ContentType("application/json"))
	if errors.Is(err, client.ErrPrecondition) { // Another node won the race.
		return lease{}, nil
	}
	if err != nil {
		return lease{}, err
	}
	return mine, nil
}
