package rediskv

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

func TestUnreachableServerIsAFailingTask(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	ctx, set := task.Collect(t.Context())
	store, err := Open(ctx, server.url(), Options{Namespace: newNamespace(), lease: 3 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	server.Kill()
	until(t, "the renewal fails", func() bool {
		got := set.TaskFailures()
		return len(got) == 1 && got[0].Task == "renewing the lease in Redis"
	})
}
