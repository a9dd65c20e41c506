package keycount

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestCallersShareOnlyACountThatStartsAfterThem(t *testing.T) {
	t.Parallel()
	for _, firstStalls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			shared := sharedCounts{turn: make(chan struct{}, 1)}
			proceed := make(chan struct{})
			go shared.get(t.Context(), func(context.Context) ([]KeyCount, error) {
				<-proceed
				return []KeyCount{{Keys: 1}}, nil
			})
			synctest.Wait()

			var counts atomic.Int64
			var callers sync.WaitGroup
			for range 10 {
				callers.Go(func() {
					got, err := shared.get(t.Context(), func(context.Context) ([]KeyCount, error) {
						counts.Add(1)
						return []KeyCount{{Keys: 2}}, nil
					})
					if err != nil || got[0].Keys != 2 {
						t.Errorf("got %v, %v, want the newer count", got, err)
					}
				})
			}
			synctest.Wait()
			if firstStalls {
				callers.Wait()
			}
			close(proceed)
			callers.Wait()
			if !firstStalls && counts.Load() != 1 {
				t.Errorf("ten callers took %d counts", counts.Load())
			}
		})
	}
}
