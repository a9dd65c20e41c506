package memcachekv

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

// The node's probe of its store reaches only the first server, so nothing else shows the loss of another.
func TestUnreachableServerIsAFailingTask(t *testing.T) {
	t.Parallel()
	second := startMemcached(t)
	ctx, set := task.Collect(t.Context())
	store, err := Open(ctx, urlOf(sharedServers(t, 1)[0], second.Addr), Options{Namespace: unique()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	second.Kill()
	eventually(t, "a failed renewal", func() bool {
		got := set.TaskFailures()
		return len(got) == 1 && got[0].Task == "renewing the lease in Memcached"
	})
}
