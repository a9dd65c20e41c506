package coordinator

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestAllKindsOfKeyLockExcludeEachOther(t *testing.T) {
	t.Parallel()
	locks := newKeyLocks()
	key := []byte("hot")
	count := 0
	var writers sync.WaitGroup
	for i := range 9 {
		writers.Go(func() {
			for range 2000 {
				var unlock func()
				if i%3 == 0 {
					unlock, _ = locks.lockAll(t.Context(), []kv.Op{{Entry: kv.Entry{Key: key}}})
				} else {
					held, _ := locks.lockOne(t.Context(), key, i%3 == 1)
					unlock = held.unlock
				}
				count++
				unlock()
			}
		})
	}
	writers.Wait()
	if count != 9*2000 {
		t.Errorf("counted %d", count)
	}
}

func TestBriefWriteKeepsItsDeadlineBehindASlowOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		locks := newKeyLocks()
		key := []byte("hot")
		slow, _ := locks.lockOne(t.Context(), key, false)
		var writers sync.WaitGroup
		for _, timeout := range []time.Duration{time.Minute, time.Second} {
			writers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				began := time.Now()
				if _, err := locks.lockOne(ctx, key, true); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != timeout {
					t.Errorf("with a timeout of %v: %v after %v", timeout, err, time.Since(began))
				}
			})
			synctest.Wait()
		}
		writers.Wait()
		slow.unlock()
	})
}
