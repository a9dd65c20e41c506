package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// readOnly is a target in memory.
type readOnly struct {
	Target
	files map[string][]byte
}

func (r readOnly) List(context.Context) ([]string, error) {
	return slices.Collect(maps.Keys(r.files)), nil
}

func (r readOnly) Get(_ context.Context, name string) ([]byte, error) { return r.files[name], nil }

// Whatever a target holds, it is refused or gives each key once.
func FuzzBackup(f *testing.F) {
	f.Add(`{"format":1,"partitions":1,"files":[{"name":"f","sha256":"SUM"}]}`,
		[]byte(`{"key":"a","value":"1","expires":"2030-01-01T00:00:00Z"}`+"\n"+`{"key_b64":"/w==","deleted":true}`))
	packer, _ := zstd.NewWriter(nil)
	f.Fuzz(func(t *testing.T, manifest string, records []byte) {
		packed := packer.EncodeAll(records, nil)
		manifest = strings.ReplaceAll(manifest, "SUM", fmt.Sprintf("%x", sha256.Sum256(packed)))
		all, err := List(t.Context(), readOnly{files: map[string][]byte{
			nameFormat + "/" + manifestName: []byte(manifest), nameFormat + "/f": packed,
		}})
		if err != nil || len(all) != 1 {
			t.Fatalf("found %v, %v", all, err)
		}
		if all[0].Fault != "" {
			return
		}
		seen := map[string]bool{}
		if _, err := all[0].Check(t.Context(), ""); err != nil {
			return
		}
		_, _ = all[0].read(t.Context(), all[0].surveyed(), func(r *record) error {
			if r.invalid != nil || r.more {
				return nil
			}
			if seen[r.key] {
				t.Errorf("%q comes twice", r.key)
			}
			seen[r.key] = true
			return nil
		})
	})
}
