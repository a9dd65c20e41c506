package chaos

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// databaseName is the directory within a store that holds Pebble's files.
const databaseName = "pebble"

// FileType is a type of file in a store.
type FileType string

// The types of files.
const (
	TableFile    FileType = "table"
	LogFile      FileType = "log"
	ManifestFile FileType = "MANIFEST"
	OtherFile    FileType = "other file" // See DamageOtherFile.
)

func (t FileType) matches(name string) bool {
	switch t {
	case TableFile:
		return strings.HasSuffix(name, ".sst")
	case LogFile:
		return strings.HasSuffix(name, ".log")
	case ManifestFile:
		return strings.HasPrefix(name, "MANIFEST-")
	}
	return false
}

// HasFile reports whether the store in dir has a file of a type. A young store has no table.
func HasFile(dir string, t FileType) bool {
	names, _ := newestFirst(filepath.Join(dir, databaseName), t) // A store that cannot be listed has none.
	return len(names) > 0
}

// RequestScrub updates the modification times of the tables in dir, so that a running store soon verifies them all.
func RequestScrub(dir string) {
	dir = filepath.Join(dir, databaseName)
	names, _ := newestFirst(dir, TableFile) // A store that cannot be listed has none.
	for _, name := range names {
		_ = os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Now()) // The store may have deleted it.
	}
}

// pick returns the path and content of a file that has a byte other than zero.
func pick(dir string, random *rand.Rand, t FileType) (path string, data []byte, err error) {
	names, err := newestFirst(dir, t)
	if err != nil {
		return "", nil, err
	}
	if t == TableFile {
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	}
	for _, name := range names {
		path = filepath.Join(dir, name)
		data, err = os.ReadFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // An open store may have deleted it.
			return "", nil, err
		}
		if len(bytes.TrimRight(data, "\x00")) > 0 {
			return path, data, nil
		}
	}
	return "", nil, fmt.Errorf("%w: %s has no %s with data", ErrNoFile, dir, t)
}

// newestFirst lists the files of a type by descending number. It omits links, which could lead out of the store.
func newestFirst(dir string, t FileType) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if entry.Type().IsRegular() && t.matches(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(b, a)) })
	return names, nil
}
