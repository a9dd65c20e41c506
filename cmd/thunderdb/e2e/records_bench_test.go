package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const (
	million = 1_000_000
	few     = million / 10
)

// key36 returns the key of a record of 36 and 36 bytes, as a UUID looks.
func key36(i int) string { return fmt.Sprintf("%08x-0000-4000-8000-%012x", uint32(i*7919), i) }

// records writes a file of lines `key value` and returns its name.
func records(t testing.TB, count int) string {
	t.Helper()
	var text strings.Builder
	text.Grow(count * 74)
	for i := range count {
		text.WriteString(key36(i))
		text.WriteByte(' ')
		text.WriteString(value36)
		text.WriteByte('\n')
	}
	path := filepath.Join(t.TempDir(), "records.txt")
	write(t, path, text.String())
	return path
}

func (n *node) load(path string) {
	n.t.Helper()
	if _, stderr, code := n.try("import", path); code != 0 {
		n.t.Fatalf("import: %s", stderr)
	}
}

const value36 = "123456789012345678901234567890123456"
