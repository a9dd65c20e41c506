//go:build !unix

package main

import "os"

// On Windows, an open file can be neither removed nor renamed, so it needs no lock.

func lockFile(*os.File) {}

func removeUnlessLocked(name string) {
	_ = os.Remove(name) // The next export tries again.
}

func renameAndClose(f *os.File, name string) error {
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}
