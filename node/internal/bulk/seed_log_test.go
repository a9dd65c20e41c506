package bulk

import (
	"errors"
	"maps"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func newMetadata(t *testing.T) kv.Metadata {
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func openLog(t *testing.T, meta kv.Metadata, inUse bool) *SeedLog {
	log := new(SeedLog)
	if err := log.Open(t.Context(), meta, inUse); err != nil {
		t.Fatal(err)
	}
	return log
}

func TestEmptiedStoreKeepsOnlyTheMarksOfAClosedCluster(t *testing.T) {
	t.Parallel()
	plan := newPlan([]nodeFile{{"n1", "a"}})
	for name, test := range map[string]struct{ marks, want seedMarks }{
		"closed": {plan, plan},
		"open":   {seedMarks{loadingKey: {Done: true}, "a": {Done: true}}, nil},
	} {
		meta := newMetadata(t)
		log := openLog(t, meta, false)
		if err := errors.Join(log.merge(t.Context(), test.marks), log.Carry(t.Context(), meta, true)); err != nil {
			t.Fatal(err)
		}
		if got := openLog(t, meta, true).snapshot(); !maps.Equal(got, test.want) {
			t.Errorf("%s: the marks are %+v", name, got)
		}
	}
}

func TestJoinerHasOnlyThePlanOfTheClusterThatItJoins(t *testing.T) {
	t.Parallel()
	plan := newPlan([]nodeFile{{"n1", "a"}})
	opened := seedMarks{loadingKey: {Done: true}}
	for name, test := range map[string]struct{ own, members, want seedMarks }{
		"a closed cluster":       {opened, plan, plan},
		"an open cluster":        {plan, plan.joined(opened), opened},
		"a cluster without plan": {plan, nil, nil},
	} {
		meta := newMetadata(t)
		member, joiner := openLog(t, nil, false), openLog(t, meta, false)
		if err := errors.Join(
			member.merge(t.Context(), test.members),
			joiner.merge(t.Context(), test.own),
			joiner.Adopt(t.Context(), member.ForJoiners()),
		); err != nil {
			t.Fatal(err)
		}
		if got := openLog(t, meta, true).snapshot(); !maps.Equal(got, test.want) {
			t.Errorf("%s: the marks are %+v", name, got)
		}
	}
}

func TestStoreOfAReleaseWithoutMarksCountsAsLoadedForGood(t *testing.T) {
	t.Parallel()
	meta := newMetadata(t)
	for start := range 2 {
		if got := openLog(t, meta, true).snapshot(); !maps.Equal(got, unrecordedMarks()) {
			t.Errorf("at start %d, the marks are %+v", start, got)
		}
	}
}
