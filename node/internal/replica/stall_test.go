package replica

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/test/testkit/suspend"
)

func TestPauseOfTheProcessDoesNotMakeItsStoreOverdue(t *testing.T) {
	t.Parallel()
	const limit, paused = time.Second, 1200 * time.Millisecond
	for answerAfter, want := range map[time.Duration]error{
		paused + limit/2: nil,
		paused + 2*limit: timelimit.ErrOverdue,
	} {
		synctest.Test(t, func(t *testing.T) {
			var background sync.WaitGroup
			defer background.Wait()
			d := NewStallDetector(nil, func() {}, &background)
			ctx := suspend.After(timelimit.WithPatience(t.Context(), limit), Patience, paused)
			if err := d.Await(ctx, nil, func() { time.Sleep(answerAfter) }); !errors.Is(err, want) {
				t.Errorf("with an answer after %v: got %v, want %v", answerAfter, err, want)
			}
		})
	}
}
