// Package integrity finds damage in Pebble's files, and reads what is left of them. See table_checked.go for tables,
// and salvage.go for a database without a MANIFEST.
//
// A [SyncRecord] proves that Pebble's write-ahead logs and MANIFEST still hold all that was synced to them.
//
// Pebble takes a bad record in these files for a write that a crash has torn, and silently ignores the rest. So a
// [SyncTracker] records the length and the checksum of each file after every sync, before anybody is told of the sync.
// [VerifySynced] compares the files with that record before Pebble opens them.
//
// The record is one sector, which is overwritten in place and synced only once in a while. It is exact after a crash
// of the process. After a power cut it may be older than the files, and then still true: they only grow.
//
// Concurrent writers share the cost of the record. A single client on two CPUs loses about 8% of its rate, because the
// additional system call wakes Go's scheduler.
package integrity

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The record has a header, the files, zeros, and the checksum of all that. Numbers are big-endian.
const (
	recordSize   = 512
	magic        = "TDBSYNC1"
	headerSize   = len(magic) + 4 + 1 // the magic, the number of partitions, the number of files
	fileSize     = 1 + 8 + 8 + 4      // the fields of SyncedFile
	checksumSize = 4
	maxFiles     = (recordSize - headerSize - checksumSize) / fileSize
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// FileKind is the kind of a tracked file.
type FileKind byte

// The kinds of tracked files.
const (
	Log      FileKind = 'L'
	Manifest FileKind = 'M'
)

// FileName identifies a file in Pebble's directory.
type FileName struct {
	Kind   FileKind
	Number uint64
}

// ParseFileName returns false for the name of a file that is neither a log nor a MANIFEST.
func ParseFileName(base string) (FileName, bool) {
	kind := Log
	digits, ok := strings.CutSuffix(base, ".log")
	if !ok {
		kind = Manifest
		digits, ok = strings.CutPrefix(base, "MANIFEST-")
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return FileName{Kind: kind, Number: number}, ok && err == nil
}

func (n FileName) String() string {
	if n.Kind == Log {
		return fmt.Sprintf("%06d.log", n.Number)
	}
	return fmt.Sprintf("MANIFEST-%06d", n.Number)
}

// SyncedFile is the synced prefix of a file.
type SyncedFile struct {
	FileName
	Length   int64
	Checksum uint32
}

// SyncRecord is what a store has synced.
type SyncRecord struct {
	// Partitions repeats the store's number of partitions, so that its FORMAT file can be rewritten.
	Partitions int
	Files      []SyncedFile
}

// encode fills out. There must be at most maxFiles files.
func (r *SyncRecord) encode(out *[recordSize]byte) {
	clear(out[:])
	data := append(out[:0], magic...)
	data = binary.BigEndian.AppendUint32(data, uint32(r.Partitions))
	data = append(data, byte(len(r.Files)))
	for _, f := range r.Files {
		data = append(data, byte(f.Kind))
		data = binary.BigEndian.AppendUint64(data, f.Number)
		data = binary.BigEndian.AppendUint64(data, uint64(f.Length))
		data = binary.BigEndian.AppendUint32(data, f.Checksum)
	}
	const body = recordSize - checksumSize
	binary.BigEndian.PutUint32(out[body:], crc32.Checksum(out[:body], castagnoli))
}

// LoadSyncRecord returns the record at path. It returns false if there is none that is intact.
func LoadSyncRecord(fs vfs.FS, path string) (SyncRecord, bool) {
	f, err := fs.Open(path)
	if err != nil {
		return SyncRecord{}, false
	}
	defer f.Close()
	var data [recordSize]byte
	if _, err := io.ReadFull(f, data[:]); err != nil {
		return SyncRecord{}, false
	}
	const body = recordSize - checksumSize
	count := int(data[headerSize-1])
	intact := binary.BigEndian.Uint32(data[body:]) == crc32.Checksum(data[:body], castagnoli)
	if !intact || !bytes.HasPrefix(data[:], []byte(magic)) || count > maxFiles {
		return SyncRecord{}, false
	}
	r := SyncRecord{Partitions: int(binary.BigEndian.Uint32(data[len(magic):]))}
	for i := range count {
		field := data[headerSize+i*fileSize:]
		r.Files = append(r.Files, SyncedFile{
			FileName: FileName{Kind: FileKind(field[0]), Number: binary.BigEndian.Uint64(field[1:])},
			Length:   int64(binary.BigEndian.Uint64(field[9:])),
			Checksum: binary.BigEndian.Uint32(field[17:]),
		})
	}
	return r, true
}
