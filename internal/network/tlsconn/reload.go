package tlsconn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

// checkEvery is how often the files are checked. Only new connections reload them.
const checkEvery = 5 * time.Second

// WatchFiles reports files that cannot be reloaded as the failure of a task, until ctx is cancelled. The node
// could not restart with them.
func (t *TLS) WatchFiles(ctx context.Context) error {
	if t == nil {
		<-ctx.Done()
		return nil
	}
	spec := task.Spec{Name: "reloading the TLS files", Impact: task.Warns}
	task.New(ctx, nil, spec).Run(task.Schedule{Every: checkEvery}, func(context.Context) error {
		_, err := t.read()
		return err
	})
	return nil
}
