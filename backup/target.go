package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/redact"
	"github.com/thunderdb/thunderdb/internal/base/unexpanded"
)

// Target stores the files of backups under slash-separated names. Its methods must be safe for concurrent use.
type Target interface {
	// List returns the names of all files, in any order.
	List(ctx context.Context) ([]string, error)
	// Get returns a file's contents. The error for a missing file must match fs.ErrNotExist.
	Get(ctx context.Context, name string) ([]byte, error)
	// Put creates or replaces a file atomically, so that an interruption never leaves a partial file.
	Put(ctx context.Context, name string, data []byte) error
	// Remove deletes the named file, or all files whose names start with name + "/".
	Remove(ctx context.Context, name string) error
}

// Open returns the target for s3://BUCKET/PREFIX or a directory path. It does not read or create the target.
func Open(text string) (Target, error) {
	scheme, rest, isURL := strings.Cut(text, "://")
	switch {
	case text == "":
		return nil, errors.New("the target is empty: want a directory or s3://BUCKET/PREFIX")
	case !isURL:
		if err := unexpanded.CheckDir(text); err != nil {
			return nil, fmt.Errorf("target %q: %w", text, err)
		}
		return dir(text), nil
	case scheme == "s3":
		return openS3(rest)
	}
	return nil, fmt.Errorf("target %q: want a directory or s3://BUCKET/PREFIX", redact.Address(text))
}
