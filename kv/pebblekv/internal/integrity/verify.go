package integrity

import (
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FileError says that a file lacks part of what was synced to it, or cannot be read.
type FileError struct {
	Path string
	Err  error
}

func (e *FileError) Error() string { return fmt.Sprintf("%s: %v", e.Path, e.Err) }

func (e *FileError) Unwrap() error { return e.Err }

// VerifySynced checks the files in dir that Pebble is about to read: the current MANIFEST, whose path is given, and the logs
// that it needs. It returns the files of the record that it has verified.
//
// There are none if the record does not list that MANIFEST. That is so if the store was last used by a release that
// keeps no record. Verify then only looks for a gap between the MANIFEST and the logs.
func VerifySynced(fs vfs.FS, dir, manifestPath string, record SyncRecord) ([]SyncedFile, error) {
	current, _ := ParseFileName(fs.PathBase(manifestPath))
	at := slices.IndexFunc(record.Files, func(f SyncedFile) bool { return f.FileName == current })
	if at < 0 {
		return nil, verifyUnrecorded(fs, dir, manifestPath)
	}
	if err := verifyFile(fs, manifestPath, record.Files[at]); err != nil {
		return nil, err
	}
	m, err := readManifest(fs, manifestPath)
	if err != nil {
		return nil, err
	}
	verified := []SyncedFile{record.Files[at]}
	for _, f := range record.Files {
		if f.Kind != Log || f.Number < m.firstLog {
			continue
		}
		if err := verifyFile(fs, fs.PathJoin(dir, f.String()), f); err != nil {
			return nil, err
		}
		verified = append(verified, f)
	}
	return verified, nil
}

// verifyFile compares a file with its synced prefix.
func verifyFile(fs vfs.FS, path string, want SyncedFile) error {
	f, err := fs.Open(path)
	if err != nil {
		return &FileError{Path: path, Err: err}
	}
	defer f.Close()
	sum := crc32.New(castagnoli)
	length, err := io.Copy(sum, io.LimitReader(f, want.Length))
	switch {
	case err != nil:
		return &FileError{Path: path, Err: err}
	case length < want.Length:
		return &FileError{Path: path, Err: fmt.Errorf("it has %d bytes, but %d were synced", length, want.Length)}
	case sum.Sum32() != want.Checksum:
		return &FileError{Path: path, Err: fmt.Errorf("the checksum of its %d synced bytes is wrong", want.Length)}
	}
	return nil
}
