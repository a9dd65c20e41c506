package chaos

import (
	"bytes"
	"errors"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// content has a block of zeros in the middle, and is padded with zeros like a log.
var content = slices.Concat(bytes.Repeat([]byte{'a'}, blockSize), make([]byte, blockSize), []byte("end"), make([]byte, 3*blockSize))

const used = 2*blockSize + 3

func newStore(t *testing.T, files map[string][]byte) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, databaseName), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, databaseName, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestInflictChangesOneFileAsDescribed(t *testing.T) {
	t.Parallel()
	files := map[string][]byte{
		"000004.sst": content, "000005.sst": nil, "OPTIONS-000003": content,
		"999999.log": content, "1000000.log": content, "1000001.log": make([]byte, blockSize),
		"MANIFEST-000001": content, "MANIFEST-000007": content,
	}
	victims := map[FileType]string{TableFile: "000004.sst", LogFile: "1000000.log", ManifestFile: "MANIFEST-000007"}
	for seed, kind := range slices.Repeat(DamageKinds(), 3) {
		dir := newStore(t, files)
		d, err := DamageFile(dir, rand.New(rand.NewPCG(uint64(seed), 0)), kind)
		if err != nil || d.Path != filepath.Join(dir, databaseName, victims[kind.File]) || d.Offset >= used {
			t.Fatalf("%v: %v, %v", kind, d, err)
		}
		if !isAsDescribed(d) {
			t.Errorf("the file does not match the description: %v", d)
		}
		for name, want := range files {
			got, err := os.ReadFile(filepath.Join(dir, databaseName, name))
			unchanged := err == nil && bytes.Equal(got, want)
			if unchanged == (name == victims[kind.File]) {
				t.Errorf("%v: %s is unchanged: %t", d, name, unchanged)
			}
		}
	}
}

func isAsDescribed(d FileDamage) bool {
	got, err := os.ReadFile(d.Path)
	want := slices.Clone(content)
	switch d.Fault {
	case Flip:
		if bits.OnesCount8(got[d.Offset]^want[d.Offset]) != 1 {
			return false
		}
		want[d.Offset] = got[d.Offset]
	case Zero:
		clear(want[d.Offset:][:blockSize])
	case Cut:
		want = want[:d.Offset]
	case Remove:
		return errors.Is(err, os.ErrNotExist)
	}
	return err == nil && bytes.Equal(got, want)
}

func TestInflictDoesNotFollowLinks(t *testing.T) {
	t.Parallel()
	dir := newStore(t, map[string][]byte{"other": content})
	if err := os.Symlink("other", filepath.Join(dir, databaseName, "000004.sst")); err != nil {
		t.Skip(err)
	}
	if HasFile(dir, TableFile) {
		t.Error("a link counts as a table")
	}
	if d, err := DamageFile(dir, rand.New(rand.NewPCG(1, 0)), DamageKind{Fault: Flip, File: TableFile}); !errors.Is(err, ErrNoFile) {
		t.Errorf("got %v, %v; want ErrNoFile", d, err)
	}
}
