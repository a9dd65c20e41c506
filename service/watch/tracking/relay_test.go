package tracking

import (
	"reflect"
	"testing"
	"testing/synctest"
)

func TestRelayFlushesInPlaceOfLostKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		key := Batch{Keys: [][]byte{[]byte("k")}}
		steps := []struct {
			want     Batch
			answered bool
			add      Batch
		}{
			{Batch{}, true, key},
			{key, false, key},
			{Batch{Flush: true}, true, Batch{Keys: [][]byte{make([]byte, maxRelayBytes)}}},
			{Batch{Flush: true}, true, key},
			{key, true, Batch{Last: true}},
			{Batch{Last: true}, true, Batch{}},
		}
		r := NewRelay()
		sent := 0
		finished := r.Run(t.Context(), func(got Batch) bool {
			step := steps[sent]
			sent++
			if !reflect.DeepEqual(got, step.want) {
				t.Errorf("batch %d has %d keys and flush %t, want %+v", sent, len(got.Keys), got.Flush, step.want)
			}
			r.Add(step.add)
			return step.answered
		})
		if !finished || sent != len(steps) {
			t.Errorf("Run returned %t after %d batches", finished, sent)
		}
	})
}
