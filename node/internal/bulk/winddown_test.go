package bulk

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/winddown"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestLoadThatWindsDownFinishesOnlyItsBatchInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &pacedWriter{batchTime: time.Second}
		w.values = map[string]string{}
		w.ring.Store(ringtest.New(t, 1, 1))
		request, revoke := context.WithCancel(t.Context())
		ctx, cancel := winddown.On(request, func(error) bool { return true })
		defer cancel()
		load := startOn(ctx, t, 2, w)
		for key := range 5 * batchRecords {
			if err := load.Add(Record{Key: fmt.Append(nil, key), Value: []byte("v")}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(flushInterval + w.batchTime/2)
		revoke()
		if err := load.Add(Record{Key: []byte("late")}); err == nil {
			t.Error("the load has accepted another record")
		}
		err := load.Close()
		if stored := load.Stored(); err == nil || stored != batchRecords || len(w.values) != batchRecords {
			t.Errorf("the load counts %d records and has written %d, with error %v; want one batch and an error", stored, len(w.values), err)
		}
	})
}
