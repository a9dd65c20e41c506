package integrity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// chunkSize is the most that an inspection reads at once.
const chunkSize = 256 << 10

// Range is the keys from First to Last, including both. A nil key means no limit.
type Range struct{ First, Last []byte }

// Findings is the damage to one table. It is zero for an intact table.
type Findings struct {
	// Ranges has the keys of each bad block, and the key before it. It has all keys if a block other than a data
	// block is bad.
	Ranges []Range
	// Cause is the first error.
	Cause error
}

// Inspector verifies the checksums of all blocks of a table.
type Inspector struct {
	Open    func(path string) (vfs.File, error)
	Options sstable.ReaderOptions
	Limit   *rate.Limiter // It counts bytes, and is nil if there is no limit.
	Read    *atomic.Int64 // Unless it is nil, the bytes read are added to it.
}

// Inspect returns an error if it cannot tell whether a table is damaged, as when the process has no file descriptor left.
func (in Inspector) Inspect(ctx context.Context, path string) (Findings, error) {
	f, err := in.Open(path)
	if err != nil {
		return wholeTable(&ReadError{Path: path, Err: err})
	}
	t, err := openTable(f, path, in.Options)
	if err != nil {
		return wholeTable(err)
	}
	defer t.Close()
	var found Findings
	buffer := make([]byte, chunkSize)
	var previous []byte
	for _, b := range t.Blocks {
		if err := in.verify(ctx, t, b.Handle, buffer); IsDamage(err) {
			found.add(Range{First: t.keyBefore(previous), Last: b.Separator}, err)
		} else if err != nil {
			return Findings{}, err
		}
		previous = b.Separator
	}
	for _, handle := range t.otherBlocks() {
		if err := in.verify(ctx, t, handle, buffer); err != nil {
			return wholeTable(err)
		}
	}
	return found, nil
}

// keyBefore returns a key of the block with a separator. An iterator that finds no key beyond its bound in one block
// loads the next. So a table that is cut before a bad block must end before such a key.
func (t *Table) keyBefore(separator []byte) []byte {
	if separator == nil {
		return nil
	}
	iter, err := t.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return nil
	}
	defer iter.Close()
	if found := iter.SeekLT(separator, 0); found != nil {
		return bytes.Clone(found.K.UserKey)
	}
	return separator // It is the block's only key, or the block is bad too and has a range of its own.
}

func (f *Findings) add(r Range, cause error) {
	f.Ranges = append(f.Ranges, r)
	if f.Cause == nil {
		f.Cause = withoutPath(cause)
	}
}

// wholeTable returns the result of an inspection that has failed outside the data blocks.
func wholeTable(err error) (Findings, error) {
	if !IsDamage(err) {
		return Findings{}, err
	}
	return Findings{Ranges: []Range{{}}, Cause: withoutPath(err)}, nil
}

// withoutPath returns the cause of a ReadError, and any other error unchanged.
func withoutPath(err error) error {
	if read, ok := errors.AsType[*ReadError](err); ok {
		return read.Err
	}
	return err
}

// IsDamage reports whether an error of reading a file proves that the file is damaged or missing. That holds for
// any error of decoding its content, but only for the known errors of the file system.
func IsDamage(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return false
	}
	fromFileSystem := errors.As(err, new(*ReadError)) || errors.As(err, new(*fs.PathError)) || errors.As(err, new(syscall.Errno))
	if !fromFileSystem {
		return true
	}
	err = withoutPath(err)
	truncated := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return truncated || errors.Is(err, errChecksum) || errors.Is(err, fs.ErrNotExist) || oserr.UnreadableData(err)
}

// otherBlocks returns the blocks that hold no keys, except for those that openTable has read.
func (t *Table) otherBlocks() []block.Handle {
	l := t.layout
	handles := append([]block.Handle{l.RangeDel, l.RangeKey, l.BlobReferenceIndex}, l.ValueBlock...)
	for _, filter := range l.Filter {
		handles = append(handles, filter.Handle)
	}
	return handles
}

// verify checks one block without holding all of it in memory.
func (in Inspector) verify(ctx context.Context, t *Table, handle block.Handle, buffer []byte) error {
	if handle.Length == 0 {
		return nil
	}
	failed := func(err error) error {
		return &ReadError{Path: t.path, Err: fmt.Errorf("block at offset %d: %w", handle.Offset, err)}
	}
	var crc uint32
	offset := int64(handle.Offset)
	for left := int(handle.Length) + 1; ; { // The checksum also covers the block's type.
		body := min(left, len(buffer)-blockChecksumSize)
		last := body == left
		chunk := buffer[:body]
		if last {
			chunk = buffer[:body+blockChecksumSize]
		}
		if err := in.wait(ctx, len(chunk)); err != nil {
			return err
		}
		if n, err := t.file.ReadAt(chunk, offset); n < len(chunk) {
			return failed(err)
		}
		if in.Read != nil {
			in.Read.Add(int64(len(chunk)))
		}
		crc = crc32.Update(crc, castagnoli, chunk[:body])
		if last && !matches(crc, chunk[body:]) {
			return failed(errChecksum)
		}
		if last {
			return nil
		}
		offset += int64(body)
		left -= body
	}
}

// NewLimit returns a limit of bytes per second for an Inspector.
func NewLimit(bytesPerSecond int) *rate.Limiter {
	return rate.NewLimiter(rate.Limit(bytesPerSecond), chunkSize)
}

// wait returns when the limit allows another read. It lets a debt add up, to sleep once for many small blocks.
func (in Inspector) wait(ctx context.Context, bytes int) error {
	const shortestSleep = 25 * time.Millisecond
	if in.Limit == nil {
		return ctx.Err()
	}
	if delay := in.Limit.ReserveN(time.Now(), bytes).Delay(); delay >= shortestSleep {
		sleep.For(ctx, delay)
	}
	return ctx.Err()
}
