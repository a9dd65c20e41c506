package pebblekv

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// injectingFS also intercepts the operations on recycled logs, which errorfs.Wrap misses. Whether Pebble recycles
// a log depends on the timing of its flushes.
type injectingFS struct {
	*errorfs.FS
	rule func(errorfs.Op) error
}

func injectInto(fs vfs.FS, rule func(errorfs.Op) error) vfs.FS {
	return &injectingFS{FS: errorfs.Wrap(fs, errorfs.InjectorFunc(rule)), rule: rule}
}

func (fs *injectingFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(from, to, category)
	if err != nil {
		return nil, err
	}
	return errorfs.WrapFile(f, errorfs.InjectorFunc(func(op errorfs.Op) error {
		op.Path = to
		return fs.rule(op)
	})), nil
}
