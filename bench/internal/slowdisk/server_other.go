//go:build !linux

package slowdisk

import "errors"

// Serve fails, because it needs Linux.
func Serve(string) error { return errors.ErrUnsupported }
