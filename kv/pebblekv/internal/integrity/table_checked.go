package integrity

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The code in table*.go finds the damaged blocks of Pebble's tables, and reads what is left of them.

// ReadError is the error of opening or reading a table.
type ReadError struct {
	Path string
	// Err is not unwrapped, because Pebble gives io.EOF and fs.ErrNotExist meanings of their own.
	Err error
}

func (e *ReadError) Error() string { return fmt.Sprintf("read %s: %v", e.Path, e.Err) }

var errChecksum = errors.New("checksum mismatch")

// largeBlock is the size from which a block is verified before Pebble sees it. After a mismatch Pebble searches for
// a flipped bit by computing the checksum again for each bit. That takes a minute for a block of a megabyte.
const largeBlock = 8 << 10

// matches reports whether the CRC of a block and its type equals the last bytes of its trailer.
func matches(crc uint32, stored []byte) bool {
	const maskDelta = 0xa282ead8 // Pebble stores checksums masked, as LevelDB does.
	return (crc>>15|crc<<17)+maskDelta == binary.LittleEndian.Uint32(stored)
}

// blockChecksumSize is the part of a block's trailer that follows its type.
const blockChecksumSize = block.TrailerLen - 1

// Checked returns a table for Pebble to read, which reads one whole block at a time. Its errors are of type
// *ReadError, and failed is called before each is returned.
func Checked(f vfs.File, path string, failed func(*ReadError)) vfs.File {
	return &checkedFile{File: f, path: path, failed: failed}
}

type checkedFile struct {
	vfs.File
	path   string
	failed func(*ReadError)
}

func (f *checkedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, f.fail(err)
	}
	return info, nil
}

func (f *checkedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	if n == len(p) {
		err = checkLarge(p)
	}
	if err == nil {
		return n, nil
	}
	return 0, f.fail(fmt.Errorf("block at offset %d: %w", offset, err))
}

func (f *checkedFile) fail(err error) error {
	failure := &ReadError{Path: f.path, Err: err}
	f.failed(failure)
	return failure
}

// checkLarge verifies a block with its trailer, unless it is small.
func checkLarge(p []byte) error {
	body := len(p) - blockChecksumSize
	if len(p) < largeBlock || matches(crc32.Checksum(p[:body], castagnoli), p[body:]) {
		return nil
	}
	return errChecksum
}
