package task

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// watchInterval is how often WatchFile polls.
const watchInterval = time.Second

// WatchFile calls changed whenever a file's contents change or the file becomes unreadable, until ctx is done.
// last is the contents that the caller already has. An error from changed is reported as a task failure until the
// next change.
//
// It polls, because that works on every file system, and also when a symbolic link is swapped, as Kubernetes
// does. A change counts only once two consecutive reads agree, because the file may be partly written.
func WatchFile(ctx context.Context, name string, last []byte, changed func(text []byte, err error) error) {
	reloads := New(ctx, nil, Spec{Name: "reloading a file", Impact: Warns})
	var failure error
	reported := fileState{text: last}
	before := reported
	for range sleep.Ticks(ctx, watchInterval) {
		var now fileState
		now.text, now.err = os.ReadFile(name)
		if now.is(before) && !now.is(reported) {
			failure = changed(now.text, now.err)
			reported = now
		}
		before = now
		reloads.Report(failure)
	}
}

// fileState is the result of reading a file.
type fileState struct {
	text []byte
	err  error
}

// is reports whether two reads had the same result. It treats all errors as equal.
func (s fileState) is(other fileState) bool {
	return (s.err == nil) == (other.err == nil) && bytes.Equal(s.text, other.text)
}
