package tlsconn

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

func TestMissingKeyIsAFailingTask(t *testing.T) {
	t.Parallel()
	files := cluster(t).Files("node")
	node := opened(t, Config{Files: files})
	if err := os.Remove(files.Key); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, set := task.Collect(t.Context())
		go node.WatchFiles(ctx)
		time.Sleep(2 * task.Grace)
		got := set.TaskFailures()
		if len(got) != 1 || got[0].Task != "reloading the TLS files" || !got[0].Persistent() || !errors.Is(got[0].Err, os.ErrNotExist) {
			t.Errorf("got %+v", got)
		}
	})
}
