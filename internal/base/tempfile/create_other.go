//go:build !windows

package tempfile

import (
	"errors"
	"os"
)

// Create returns a new file in a directory. It has no name there.
func Create(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, prefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
