package e2e

import (
	"path/filepath"
	"testing"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// backing is a store that a node may have.
type backing struct {
	name string
	// flags makes what the store needs and returns the flags that choose it.
	flags func(t testing.TB) []string
	// lasts says that entries outlive the node's process.
	lasts bool
	// lists says that the store can list its keys.
	lists bool
}

// backings returns the four kinds of store.
func backings() []backing {
	return []backing{
		{"memory", func(testing.TB) []string { return nil }, false, true},
		{"disk", func(t testing.TB) []string { return onDisk(t.TempDir()) }, true, true},
		{"redis", func(t testing.TB) []string {
			return []string{"--store", "redis://" + testenv.Redis().Start(t).Addr}
		}, true, true},
		{"memcached", func(t testing.TB) []string {
			return []string{"--store", "memcached://" + testenv.Memcached("-m", "512").Start(t).Addr}
		}, true, false},
	}
}

func onDisk(dir string) []string { return []string{"--store", "disk:" + filepath.Join(dir, "data")} }
