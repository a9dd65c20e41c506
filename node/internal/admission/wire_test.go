package admission

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

func TestOutcomesKeepTheirReleasedEncoding(t *testing.T) {
	t.Parallel()
	e := kv.Entry{Key: []byte("k"), Version: kv.Version{Time: 1, Node: 5}}
	bounds := Bounds{Promise: at(1), Flush: 2, Mark: 3, Threshold: 4, Floor: 5}
	for outcome, want := range map[Outcome]struct {
		version kv.Version
		err     error
		decoded Outcome
	}{
		Flushed:        {kv.Version{Time: 2}, nil, Flushed},
		Collected:      {kv.Version{Time: 3}, nil, Flushed},
		Promised:       {kv.Version{}, kv.ErrConflict, Promised},
		BelowThreshold: {kv.Version{Time: 4}, kv.ErrConflict, BelowThreshold},
		BelowFloor:     {kv.Version{Time: 5, Node: 1}, kv.ErrConflict, BelowFloor},
	} {
		got := Encode(outcome, "n1", &e, &bounds)
		if got.Entry.Version != want.version || !errors.Is(got.Err, want.err) || got.Existed != (want.err == nil) {
			t.Errorf("%q is encoded as %+v", outcome, got)
		}
		if decoded := Decode(e.Version, &got); decoded != want.decoded {
			t.Errorf("%q is decoded as %q", outcome, decoded)
		}
	}
}

func TestPredict(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		version kv.Version
		err     error
		want    Outcome
	}{
		"same entry":            {at(2), nil, Stored},
		"newer entry":           {at(3), nil, Superseded},
		"older entry":           {at(1), nil, BelowThreshold},
		"no entry":              {kv.Version{}, kv.ErrNotFound, BelowThreshold},
		"later flush":           {kv.Version{Time: kv.Reading(3)}, nil, Flushed},
		"higher eviction floor": {evict.Floor(kv.Reading(2), evict.AllKeys), kv.ErrNotFound, Evicted},
		"lower eviction floor":  {evict.Floor(kv.Reading(1), evict.AllKeys), kv.ErrNotFound, BelowThreshold},
		"failed read":           {kv.Version{}, kv.ErrCorrupt, Failed},
	} {
		if got := Predict(at(2), &kv.Result{Entry: kv.Entry{Version: test.version}, Err: test.err}); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestPurposeOf(t *testing.T) {
	t.Parallel()
	for tag, want := range map[string]Purpose{"": Repair, attempt.Headroom: Repair, attempt.Chosen: Chosen, attempt.Recovered: Recovered} {
		op := opkind.NewRepair(kv.Entry{})
		op.Tag = []byte(tag)
		if got := PurposeOf(&op); got != want {
			t.Errorf("a repair with tag %q has purpose %b, want %b", tag, got, want)
		}
	}
	if got := PurposeOf(&kv.Op{Verb: kv.Apply, Tag: []byte{byte(attempt.Plain)}}); got != Write {
		t.Errorf("a client's write has purpose %b", got)
	}
}
