// Package unexpanded recognizes paths that a shell should have expanded. A shell leaves the tilde in --flag=~/dir alone,
// and systemd and Docker expand nothing in an environment file.
package unexpanded

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// CheckDir returns an error if dir does not exist, and starts with a tilde or a variable. Creating it would put the
// user's data below the working directory, where a start from another directory does not find it.
func CheckDir(dir string) error {
	if !strings.HasPrefix(dir, "~") && !strings.HasPrefix(dir, "$") {
		return nil
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("the %c at the start of the path was not expanded: give the full path, or start it with ./ if a folder should have that name", dir[0])
}
