package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

// exportToFile replaces a file atomically with what write produces, and leaves it unchanged on any error.
// A new file is private; an existing one keeps its permissions. A device or pipe is written directly.
func exportToFile(cmd *cobra.Command, name string, write func(io.Writer) error) error {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	old, missing := os.Stat(name)
	if missing == nil && !old.Mode().IsRegular() {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	}
	cleanUpOnSignals(cmd)
	removeAbandonedExports(name)
	f, err := createUnfinishedExport(name)
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err = write(f); err == nil && missing == nil {
		err = f.Chmod(old.Mode().Perm())
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = renameAndClose(f, name)
	}
	if err != nil {
		_ = f.Close() // It may be closed already.
		return errors.Join(err, os.Remove(f.Name()))
	}
	if dir, err := os.Open(filepath.Dir(name)); err == nil {
		_ = errors.Join(dir.Sync(), dir.Close()) // makes the rename durable; not all systems can sync a directory
	}
	return nil
}
