package task

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestUnreadableFileIsAFailingTask(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "file")
	synctest.Test(t, func(t *testing.T) {
		ctx, set := Collect(t.Context())
		go WatchFile(ctx, name, nil, func(_ []byte, err error) error { return err })
		time.Sleep(2 * Grace)
		if got := set.TaskFailures(); len(got) != 1 || got[0].Task != "reloading a file" || !got[0].Persistent() {
			t.Errorf("without the file: %+v", got)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * watchInterval)
		if got := set.TaskFailures(); len(got) > 0 {
			t.Errorf("with the file: %+v", got)
		}
	})
}
