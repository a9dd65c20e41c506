package logqueue

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func notice(lines int64) []byte { return fmt.Appendf(nil, "dropped %d\n", lines) }

func TestBlockedReaderLosesTheOldestLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q := New(w, notice)
		fmt.Fprintln(q, "first")
		synctest.Wait()
		const lineSize, excess = 1024, 7
		var want strings.Builder
		want.WriteString("first\ndropped 7\n")
		for i := range capacity/lineSize + excess {
			line := fmt.Sprintf("%*d\n", lineSize-1, i)
			fmt.Fprint(q, line)
			if i >= excess {
				want.WriteString(line)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		q.Flush(ctx)
		if ctx.Err() == nil || q.Dropped() != excess {
			t.Errorf("Flush returned with %v and %d dropped lines, want a timeout and %d", ctx.Err(), q.Dropped(), excess)
		}

		go func() {
			q.Flush(t.Context())
			w.Close()
		}()
		if got, _ := io.ReadAll(r); string(got) != want.String() {
			t.Errorf("read %d bytes that start with %.20q, want %d", len(got), got, want.Len())
		}
	})
}

// disk accepts a limited number of bytes.
type disk struct {
	free    int
	written []byte
}

func (d *disk) Write(p []byte) (int, error) {
	n := min(d.free, len(p))
	d.free -= n
	d.written = append(d.written, p[:n]...)
	if n < len(p) {
		return n, io.ErrShortWrite
	}
	return n, nil
}

func TestFailedWritesAreAnnouncedOnceOnALineOfTheirOwn(t *testing.T) {
	t.Parallel()
	out := &disk{free: len("one\ntw")}
	q := New(out, notice)
	for _, message := range []string{"one\n", "two\n", "three\nfour\n"} {
		if _, err := fmt.Fprint(q, message); err != nil {
			t.Fatal(err)
		}
	}
	q.Flush(t.Context())
	out.free = 100
	fmt.Fprintln(q, "five")
	fmt.Fprintln(q, "six")
	q.Flush(t.Context())
	if want := "one\ntw\ndropped 3\nfive\nsix\n"; string(out.written) != want {
		t.Errorf("wrote %q, want %q", out.written, want)
	}
}
