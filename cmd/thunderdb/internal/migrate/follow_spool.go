package migrate

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/tempfile"
)

const (
	segmentBytes = 64 << 20
	// A frame starts with its time of arrival and its size.
	frameHeaderBytes = 8 + 4
)

// diskError is a failure of a temporary file.
type diskError struct{ error }

func (e diskError) Error() string {
	return fmt.Sprintf("use a temporary file: %v; set TMPDIR to a directory with enough space", e.error)
}

// tempFile is a file that is deleted when it is closed, or when the process exits.
type tempFile struct {
	file *os.File
	size int64
}

func newTempFile() (*tempFile, error) {
	file, err := tempfile.Create(os.TempDir())
	if err != nil {
		return nil, diskError{err}
	}
	return &tempFile{file: file}, nil
}

// Write appends to the file.
func (f *tempFile) Write(p []byte) (int, error) {
	n, err := f.file.WriteAt(p, f.size)
	f.size += int64(n)
	if err != nil {
		return n, diskError{err}
	}
	return n, nil
}

func (f *tempFile) reader() io.Reader { return io.NewSectionReader(f.file, 0, f.size) }

func (f *tempFile) close() { _ = f.file.Close() }

// spool is a queue of frames in temporary files, for one writer and one reader. It takes the replication
// stream as fast as the source sends it, so that the source's output buffer stays small.
type spool struct {
	segmentBytes int64
	added        chan struct{}

	mu       sync.Mutex // guards the following fields
	segments []*tempFile
	consumed int64 // This many bytes of the first segment were read.
}

// frame is the data of one read from the source.
type frame struct {
	data    []byte
	arrived time.Time
}

func newSpool(segmentBytes int64) *spool {
	return &spool{segmentBytes: segmentBytes, added: make(chan struct{}, 1)}
}

func (s *spool) push(f frame) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.segments) == 0 || s.segments[len(s.segments)-1].size >= s.segmentBytes {
		segment, err := newTempFile()
		if err != nil {
			return err
		}
		s.segments = append(s.segments, segment)
	}
	header := binary.BigEndian.AppendUint64(nil, uint64(f.arrived.UnixMilli()))
	header = binary.BigEndian.AppendUint32(header, uint32(len(f.data)))
	_, err := s.segments[len(s.segments)-1].Write(append(header, f.data...))
	sleep.Wake(s.added)
	return err
}

func (s *spool) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.segments) == 0 || s.consumed == s.segments[0].size
}

// pop waits for the next frame.
func (s *spool) pop(ctx context.Context) (frame, error) {
	for s.empty() {
		select {
		case <-s.added:
		case <-ctx.Done():
			return frame{}, context.Cause(ctx)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	segment := s.segments[0]
	var header [frameHeaderBytes]byte
	if _, err := segment.file.ReadAt(header[:], s.consumed); err != nil {
		return frame{}, diskError{err}
	}
	data := make([]byte, binary.BigEndian.Uint32(header[8:]))
	if _, err := segment.file.ReadAt(data, s.consumed+frameHeaderBytes); err != nil {
		return frame{}, diskError{err}
	}
	s.consumed += frameHeaderBytes + int64(len(data))
	if s.consumed >= s.segmentBytes {
		segment.close()
		s.segments = s.segments[1:]
		s.consumed = 0
	}
	return frame{data, time.UnixMilli(int64(binary.BigEndian.Uint64(header[:])))}, nil
}

func (s *spool) close() {
	for _, segment := range s.segments {
		segment.close()
	}
}

// spoolReader reads a spool as a stream of bytes.
type spoolReader struct {
	ctx     context.Context
	spool   *spool
	current frame // Its data is the unread part.
}

// Read implements io.Reader.
func (r *spoolReader) Read(p []byte) (n int, err error) {
	if len(r.current.data) == 0 {
		r.current, err = r.spool.pop(r.ctx)
	}
	n = copy(p, r.current.data)
	r.current.data = r.current.data[n:]
	return n, err
}
