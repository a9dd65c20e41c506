package pebblekv

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Only zeros may follow the synced data.
func TestTunedFilesHoldSyncedDataAndLogsGrowRarely(t *testing.T) {
	t.Parallel()
	for name, most := range map[string]int{"1.log": 2, "2.sst": 40} {
		path := filepath.Join(t.TempDir(), name)
		f, err := tunedFS{FS: vfs.Default, ahead: 32 << 10}.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		var want []byte
		sizes := map[int]bool{}
		for i := range byte(40) {
			record := bytes.Repeat([]byte{1 + i}, 1000)
			want = append(want, record...)
			_, err := f.Write(record)
			err = errors.Join(err, f.SyncData())
			got, _ := os.ReadFile(path)
			if err != nil || !bytes.Equal(bytes.TrimRight(got, "\x00"), want) {
				t.Fatalf("%s does not hold its %d records: %v", name, i+1, err)
			}
			sizes[len(got)] = true
		}
		if err := f.Close(); err != nil || len(sizes) > most {
			t.Errorf("%s had %d different sizes, and Close = %v; want at most %d and nil", name, len(sizes), err, most)
		}
	}
}
