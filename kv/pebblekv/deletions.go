package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/task"
)

// deletingFS records the files that could not be deleted, because Pebble tries only once. Windows, for example,
// cannot delete a table while the scrub or a virus scanner reads it.
type deletingFS struct {
	vfs.FS
	failed *pathSet
}

func (fs deletingFS) Unwrap() vfs.FS { return fs.FS }

func (fs deletingFS) Remove(path string) error {
	err := fs.FS.Remove(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		fs.failed.add(path)
	}
	return err
}

// keepDeleting retries the failed deletions until the engine is closed. The next engine finds the remaining files.
func (e *engine) keepDeleting() {
	schedule := task.Schedule{Wake: e.undeleted.added, Retry: e.pace.retries()}
	task.New(e.stopping, e.log, task.Spec{Name: "deletion of obsolete files"}).Run(schedule, e.retryDeletions)
}

func (e *engine) retryDeletions(context.Context) (failed error) {
	for _, path := range e.undeleted.list() {
		switch err := e.disk.Remove(path); {
		case err == nil, errors.Is(err, os.ErrNotExist):
			e.undeleted.remove(path)
		case oserr.UnreadableData(err) && e.checkDisk() == nil:
			e.log.Warn("cannot delete a corrupt file that the store no longer uses; fsck frees its space", "path", path, "error", err)
			e.undeleted.remove(path)
		default:
			failed = cmp.Or(failed, fmt.Errorf("delete %s: %w", path, err))
		}
	}
	return failed
}
