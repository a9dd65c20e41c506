package recovery

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// setAsideFiles is a store whose files are first set aside, then retained, and then deleted.
type setAsideFiles struct {
	damage.LossControl
	retained, deleted, failing atomic.Bool
}

func (f *setAsideFiles) HasSetAside() bool { return !f.retained.Load() }
func (f *setAsideFiles) Rebuilding() bool  { return f.retained.Load() && !f.deleted.Load() }

func (f *setAsideFiles) BeginRebuild(string) error {
	f.retained.Store(true)
	return nil
}

func (f *setAsideFiles) EndRebuild(string) error {
	if f.failing.Load() {
		return errors.New("an unknown error")
	}
	f.deleted.Store(true)
	return nil
}

func TestFilesAreReleasedOnceTheRebuildHasSettled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		before := ringtest.New(t, 3, 1, 2, 3)
		after := ringtest.New(t, 3, 4, 2, 3)
		var state atomic.Pointer[topology.State]
		state.Store(&topology.State{Ring: after, Read: before, Live: []*ring.Ring{before, after}, Confirmed: true})
		var files setAsideFiles
		var tasks task.Set
		go releaseAfterRebuild(tasks.Context(t.Context()), hclog.NewNullLogger(), &files, false, state.Load)
		time.Sleep(time.Minute)
		if !files.Rebuilding() {
			t.Fatal("the files are not retained during the rebuild")
		}

		files.failing.Store(true)
		state.Store(&topology.State{Ring: after, Read: after, Live: []*ring.Ring{after}, Confirmed: true, Filled: true})
		time.Sleep(time.Minute)
		if failures := tasks.TaskFailures(); len(failures) != 1 || failures[0].Task != "release of quarantined files" {
			t.Errorf("the failures are %v", failures)
		}

		files.failing.Store(false)
		time.Sleep(time.Minute)
		if !files.deleted.Load() {
			t.Error("the files outlast the rebuild")
		}
	})
}
