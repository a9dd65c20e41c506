package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

func readInput(name string, stdin string) (string, error) {
	in, err := openInput(name, "", jsonSelection{}, strings.NewReader(stdin))
	if err != nil {
		return "", err
	}
	defer in.Close()
	text, err := io.ReadAll(in)
	return string(text), err
}

func TestReadsACompressedValkeySnapshot(t *testing.T) {
	t.Parallel()
	const (
		snapshot = "VALKEY081\xfa\x01a\x01b\xfe\x00\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"
		frame    = "\x04\x22\x4d\x18\x60\x40\x82\x1e\x00\x00\x80" + snapshot + "\x00\x00\x00\x00"
	)
	if got, err := readInput("-", "VCS\x01\x01\x00\x01"+frame); got != snapshot || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
	for _, unknown := range []string{"VCS\x02\x01\x00\x01" + frame, "VCS\x01\x09\x00\x01 another codec\n", "VCS\x01"} {
		if _, err := readInput("-", unknown); err == nil || !strings.Contains(err.Error(), "compressed Valkey snapshot") {
			t.Errorf("%q: %v", unknown, err)
		}
	}
	if got, err := readInput("-", "VCS\tgit\n"); got != "VCS\tgit\n" || err != nil {
		t.Errorf("text: %q, %v", got, err)
	}
}

func TestCompressedInputCutAtAnyByteIsAnError(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"a", "a 1\nb 2\n"} {
		var gz bytes.Buffer
		z := gzip.NewWriter(&gz)
		io.WriteString(z, text)
		z.Close()
		encoder, _ := zstd.NewWriter(nil)
		for name, whole := range map[string][]byte{"a.gz": gz.Bytes(), "a.zst": encoder.EncodeAll([]byte(text), nil)} {
			path := filepath.Join(t.TempDir(), name)
			for end := range len(whole) + 1 {
				if err := os.WriteFile(path, whole[:end], 0o600); err != nil {
					t.Fatal(err)
				}
				if got, err := readInput(path, ""); (err == nil) != (end == len(whole)) {
					t.Errorf("%s, %d of %d bytes: %q, %v", name, end, len(whole), got, err)
				}
			}
		}
	}
}
