package memorykv_test

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/kvtest"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func TestStoreConformsWithDefaultOptions(t *testing.T) {
	t.Parallel()
	kvtest.Run(t, openMemory(memorykv.Options{}))
}

// All keys share one table and its slabs. The suite also gets a store with a memory limit.
func TestStoreConformsWithOnePartition(t *testing.T) {
	t.Parallel()
	kvtest.Config{
		Partitions: 1,
		OpenFull:   openMemory(memorykv.Options{Partitions: 1, MaxBytes: 1 << 20}),
	}.Run(t, openMemory(memorykv.Options{Partitions: 1}))
}

func openMemory(opts memorykv.Options) kvtest.Open {
	return func(t *testing.T) kv.Store {
		t.Helper()
		m, err := memorykv.New(opts)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
}
