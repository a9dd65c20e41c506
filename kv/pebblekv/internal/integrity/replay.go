package integrity

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Replay visits the batches that Pebble will replay when it opens the database in dir, oldest first. They are all
// the writes since the last flush. visit must not keep its argument.
func Replay(fs vfs.FS, dir, manifestPath string, visit func(batch []byte) error) error {
	m, err := readManifest(fs, manifestPath)
	if err != nil {
		return err
	}
	names, err := fs.List(dir)
	if err != nil {
		return &FileError{Path: dir, Err: err}
	}
	var logs []FileName
	for _, base := range names {
		if name, ok := ParseFileName(base); ok && name.Kind == Log && name.Number >= m.firstLog {
			logs = append(logs, name)
		}
	}
	slices.SortFunc(logs, func(a, b FileName) int { return cmp.Compare(a.Number, b.Number) })
	for i, log := range logs {
		path := fs.PathJoin(dir, log.String())
		err := replayLog(fs, path, log.Number, visit)
		tornByCrash := i == len(logs)-1 && errors.Is(err, record.ErrUnexpectedEOF)
		if err != nil && !tornByCrash {
			return &FileError{Path: path, Err: err}
		}
	}
	return nil
}

func replayLog(fs vfs.FS, path string, number uint64, visit func(batch []byte) error) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	records := newLogReader(f, number)
	var batch bytes.Buffer
	for {
		r, err := records.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		batch.Reset()
		if _, err := batch.ReadFrom(r); err != nil {
			return err
		}
		if err := visit(batch.Bytes()); err != nil {
			return err
		}
	}
}
