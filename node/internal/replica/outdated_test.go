package replica

import (
	"context"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

const testPartitions = 64

// forgetful is a store that cannot list, and counts how often it forgot.
type forgetful struct {
	kv.Store
	kv.Metadata
	forgot int
}

func (f *forgetful) Truncate(context.Context) error {
	f.forgot++
	return nil
}

// What a cache holds of a partition that was away is not served when it is back.
func TestOutdatedIsForgottenWhenItReturns(t *testing.T) {
	t.Parallel()
	m, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		t.Fatal(err)
	}
	store := &forgetful{Store: m, Metadata: m}
	r := &Replica{store: store}
	for _, step := range []struct {
		leave, gain []int
		forgot      int
	}{
		{gain: []int{1, 2}, forgot: 0},
		{leave: []int{2, 5}, forgot: 0},
		{gain: []int{1, 3}, forgot: 0},
		{gain: []int{5}, forgot: 1},
		{gain: []int{2}, forgot: 1}, // it is gone with the rest
	} {
		if err := r.LeaveOutdated(t.Context(), step.leave); err != nil {
			t.Fatal(err)
		}
		if err := r.Empty(t.Context(), step.gain); err != nil {
			t.Fatal(err)
		}
		if store.forgot != step.forgot {
			t.Fatalf("after %+v: forgot %d times", step, store.forgot)
		}
	}
}
