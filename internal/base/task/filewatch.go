package task

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// This file tells when a file holds something else than before.

// watchInterval is how often a file is read.
const watchInterval = time.Second

// WatchFile calls changed with what a file holds, or why it cannot be read, whenever that is
// another than before, until ctx ends. At first, before is last. An error of changed is the
// failure of a task until the next change.
//
// It reads the file again and again: that works on any file system, and also where a link
// is changed, as Kubernetes does. What is to count has to be there twice in a row, for a file
// may be half written.
func WatchFile(ctx context.Context, name string, last []byte, changed func(text []byte, err error) error) {
	reloads := New(ctx, nil, Spec{Name: "reloading a file", Impact: Warns})
	var failure error
	told := fileState{text: last}
	before := told
	for range sleep.Ticks(ctx, watchInterval) {
		var now fileState
		now.text, now.err = os.ReadFile(name)
		if now.is(before) && !now.is(told) {
			failure = changed(now.text, now.err)
			told = now
		}
		before = now
		reloads.Report(failure)
	}
}

// fileState is what reading a file has come to.
type fileState struct {
	text []byte
	err  error
}

// is reports whether s is as good as other: one error is like another.
func (s fileState) is(other fileState) bool {
	return (s.err == nil) == (other.err == nil) && bytes.Equal(s.text, other.text)
}
