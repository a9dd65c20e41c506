//go:build long

package e2e

import (
	"testing"
	"time"
)

func TestJobQueuesAtLength(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]queueStarter{"Sidekiq": startSidekiq, "Celery": startCelery, "RQ": startRQ, "asynq": startAsynq} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runQueues(t, queueRun{jobs: 10_000, kills: 10, patience: 10 * time.Minute, long: true}, start)
		})
	}
}
