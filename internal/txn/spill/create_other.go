//go:build !windows

package spill

import (
	"errors"
	"os"
)

// create returns a private file without a name.
func create(dir string) (File, error) {
	if inMemory(dir) {
		return nil, errors.New("its file system is in memory")
	}
	f, err := os.CreateTemp(dir, ".thunderdb-spill-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
