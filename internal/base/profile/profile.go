// Package profile records CPU profiles and execution traces of the process. Unlike net/http/pprof, it registers nothing
// on http.DefaultServeMux.
//
// A recording is kept in memory, so that a slow reader cannot keep the profiler running.
package profile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
	"runtime/trace"
)

// maxBytes is the size at which a recording stops. A busy node traces several megabytes a second.
const maxBytes = 16 << 20

// ErrInProgress is returned if the process is already making a recording of the same kind.
var ErrInProgress = errors.New("another profile is being recorded")

// CPU records a CPU profile until ctx is done.
func CPU(ctx context.Context) ([]byte, error) {
	return record(ctx, pprof.StartCPUProfile, pprof.StopCPUProfile)
}

// Trace records an execution trace until ctx is done, or the trace has about 16 MiB.
func Trace(ctx context.Context) ([]byte, error) {
	return record(ctx, trace.Start, trace.Stop)
}

// record runs a recorder, whose stop function must wait for its last write.
func record(ctx context.Context, start func(io.Writer) error, stop func()) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := &recording{full: cancel}
	if err := start(out); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInProgress, err)
	}
	<-ctx.Done()
	stop()
	return out.data, nil
}

// recording collects a recorder's output. It accepts writes beyond maxBytes, because a truncated file is unreadable.
type recording struct {
	data []byte
	full func()
}

// Write implements io.Writer.
func (r *recording) Write(p []byte) (int, error) {
	r.data = append(r.data, p...)
	if len(r.data) >= maxBytes {
		r.full()
	}
	return len(p), nil
}
