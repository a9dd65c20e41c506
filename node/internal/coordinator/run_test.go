package coordinator

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

func putOfSize(size int) kv.Op {
	return kv.Op{Verb: kv.Put, Entry: kv.Entry{Value: make([]byte, size)}}
}

func TestWhichWritesShareAnEntry(t *testing.T) {
	t.Parallel()
	remove := kv.Op{Verb: kv.Delete}
	update := kv.Op{Verb: kv.Update, Change: &kv.Change{}}
	toAll := kv.Op{Verb: kv.Put, Need: kv.All}
	for name, c := range map[string]struct {
		earlier, later    kv.Op
		usually, lowSpace bool
	}{
		"equal puts":           {putOfSize(9), putOfSize(9), true, true},
		"a smaller put":        {putOfSize(9), putOfSize(1), true, true},
		"a larger put":         {putOfSize(1), putOfSize(9), true, false},
		"a large put":          {putOfSize(1), putOfSize(timelimit.LargeTransfer), false, false},
		"a put, then a delete": {putOfSize(9), remove, true, true},
		"a delete, then a put": {remove, putOfSize(9), true, false},
		"updates":              {update, update, true, true},
		"a delete, an update":  {remove, update, true, false},
		"other quorums":        {putOfSize(0), toAll, false, false},
	} {
		if got := mayShareEntry(&c.earlier, &c.later, false); got != c.usually {
			t.Errorf("%s: %t, want %t", name, got, c.usually)
		}
		if got := mayShareEntry(&c.earlier, &c.later, true); got != c.lowSpace {
			t.Errorf("%s, with little space: %t, want %t", name, got, c.lowSpace)
		}
	}
}

func TestWhichOperationsShareARun(t *testing.T) {
	t.Parallel()
	runOfOp := func(op kv.Op) run {
		return runOf(pathFacts{kind: opkind.Of(&op), arrival: inRun, isReplica: true}, &op)
	}
	create := opkind.NewCreate(kv.Entry{})
	update := kv.Op{Verb: kv.Update, Change: &kv.Change{}}
	for name, c := range map[string]struct {
		first, second kv.Op
		shared        bool
		path          path
	}{
		"a put and a delete":        {putOfSize(1), kv.Op{Verb: kv.Delete}, true, pathQuorum},
		"a put and an update":       {putOfSize(1), update, true, pathPaxos},
		"an update and a put":       {update, putOfSize(1), true, pathPaxos},
		"a large put and an update": {first: putOfSize(timelimit.LargeTransfer), second: update},
		"another quorum":            {first: kv.Op{Verb: kv.Put, Need: 1}, second: update},
		"two creates":               {create, create, true, pathCreate},
		"a create and an update":    {first: create, second: update},
		"a put and a create":        {first: putOfSize(1), second: create},
		"a put and a read":          {first: putOfSize(1), second: kv.Op{Verb: kv.Get}},
	} {
		joined, shared := runOfOp(c.first).join(runOfOp(c.second))
		if shared != c.shared || shared && joined.path != c.path {
			t.Errorf("%s: shared is %t, on path %d; want %t, on path %d", name, shared, joined.path, c.shared, c.path)
		}
	}
}
