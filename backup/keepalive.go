package backup

import (
	"bufio"
	"context"
	"io"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// keepAliveEvery is well below the minute after which a node gives up a silent import.
const keepAliveEvery = 10 * time.Second

// importWriter writes the lines of an import. It is safe for concurrent use.
type importWriter struct {
	mu  sync.Mutex // guards out
	out *bufio.Writer
}

// writeImport calls produce, and keeps the import open meanwhile: a restore of a prefix can read a large backup for a
// long time without finding a record.
func writeImport(ctx context.Context, to io.Writer, produce func(*importWriter) error) error {
	w := &importWriter{out: bufio.NewWriterSize(to, 256<<10)}
	ctx, stop := context.WithCancel(ctx)
	var ticking sync.WaitGroup
	ticking.Go(func() {
		for sleep.For(ctx, keepAliveEvery) {
			w.keepAlive()
		}
	})
	err := produce(w)
	stop()
	ticking.Wait()
	if err != nil {
		return err
	}
	return w.out.Flush()
}

func (w *importWriter) writeLine(line []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, _ = w.out.Write(line) // A bufio.Writer repeats its error.
	return w.out.WriteByte('\n')
}

// keepAlive sends a space, which does not change the numbers of the lines.
func (w *importWriter) keepAlive() {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.out.WriteByte(' ') // A bufio.Writer repeats its error.
	_ = w.out.Flush()
}
