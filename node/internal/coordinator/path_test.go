package coordinator

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
)

func TestChoosePath(t *testing.T) {
	t.Parallel()
	type byArrival = [3]path // The indexes are throughOne, outsideRun and inRun.
	replicated := pathFacts{isReplica: true}
	single := pathFacts{isReplica: true, isOnlyReplica: true}
	tooFew := pathFacts{isReplica: true, isOnlyReplica: true, needsSeveral: true}
	for name, tt := range map[string]struct {
		kind  opkind.Kind
		facts pathFacts
		want  byArrival
	}{
		"read":                      {opkind.Read, replicated, byArrival{pathRead, pathRead, pathReadMany}},
		"read of one replica":       {opkind.Read, single, byArrival{pathRead, pathRead, pathReadMany}},
		"write":                     {opkind.Write, replicated, byArrival{pathQuorum, pathQuorum, pathQuorum}},
		"write to one replica":      {opkind.Write, single, byArrival{pathAlone, pathAlone, pathQuorum}},
		"write to too few":          {opkind.Write, tooFew, byArrival{pathQuorum, pathQuorum, pathQuorum}},
		"blind write":               {opkind.Blind, replicated, byArrival{pathQuorum, pathQuorum, pathQuorum}},
		"blind write to one":        {opkind.Blind, single, byArrival{pathAlone, pathQuorum, pathQuorum}},
		"create":                    {opkind.Create, replicated, byArrival{pathPaxos, pathCreate, pathCreate}},
		"create on one replica":     {opkind.Create, single, byArrival{pathAlone, pathCreate, pathCreate}},
		"update":                    {opkind.Dependent, replicated, byArrival{pathPaxos, pathPaxos, pathPaxos}},
		"update of one replica":     {opkind.Dependent, single, byArrival{pathAlone, pathAlone, pathAlone}},
		"update of too few":         {opkind.Dependent, tooFew, byArrival{pathPaxos, pathPaxos, pathPaxos}},
		"barrier":                   {opkind.Barrier, replicated, byArrival{pathPaxos, pathPaxos, pathPaxos}},
		"barrier on one replica":    {opkind.Barrier, single, byArrival{pathPaxos, pathPaxos, pathPaxos}},
		"verb of a newer release":   {opkind.Other, single, byArrival{pathUnsupported, pathUnsupported, pathUnsupported}},
		"unknown function":          {opkind.Dependent, pathFacts{isReplica: true, lacksFunction: true}, byArrival{pathUnsupported, pathUnsupported, pathUnsupported}},
		"read of another's key":     {opkind.Read, pathFacts{}, byArrival{pathRefuse, pathRefuse, pathRefuse}},
		"unknown and another's key": {opkind.Other, pathFacts{}, byArrival{pathRefuse, pathRefuse, pathRefuse}},
	} {
		f := tt.facts
		f.kind = tt.kind
		for i, want := range tt.want {
			f.arrival = arrival(i)
			if got := choosePath(f); got != want {
				t.Errorf("%s, arrival %d: got path %d, want %d", name, i, got, want)
			}
		}
	}
}
