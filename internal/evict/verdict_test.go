package evict

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

func TestEvaluate(t *testing.T) {
	t.Parallel()
	v, key := kv.Version{Time: 5}, []byte("k")
	all, volatile := Floor(5, AllKeys), Floor(9, Volatile)
	for name, tt := range map[string]struct {
		entry  kv.Entry
		others []kv.Version
		want   Verdict
	}{
		"above the floor":     {kv.Entry{Key: key}, []kv.Version{Floor(4, AllKeys)}, Current},
		"held by a majority":  {kv.Entry{Key: key}, []kv.Version{all, v}, Current},
		"evicted by majority": {kv.Entry{Key: key}, []kv.Version{volatile, volatile}, Gone},
		"undecided":           {kv.Entry{Key: key}, []kv.Version{all}, Expendable},
		"undecided with TTL":  {kv.Entry{Key: key, Expires: 1}, []kv.Version{volatile}, Expendable},
		"undecided, no TTL":   {kv.Entry{Key: key}, []kv.Version{volatile}, Unknown},
		"undecided, internal": {kv.Entry{Key: namespace.Internal.Key(key)}, []kv.Version{all}, Unknown},
	} {
		tt.entry.Version = v
		if got := Evaluate(&tt.entry, append(tt.others, v), 3); got != tt.want {
			t.Errorf("%s: verdict %d, want %d", name, got, tt.want)
		}
	}
}
