package spill_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/test/testkit/fakes"
	"github.com/thunderdb/thunderdb/txn/spill"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTable(t testing.TB, dirs ...*spill.Dir) *spill.Table {
	table := spill.NewTable(dirs)
	t.Cleanup(table.Close)
	return table
}

// fill adds values of 1 KiB.
func fill(t *testing.T, table *spill.Table, count int) {
	for i := range count {
		must(t, table.Add(fmt.Append(nil, "secret", i), bytes.Repeat([]byte("a secret"), 128)))
	}
}

func expectFrom(t *testing.T, table *spill.Table, from string, want map[string]string) {
	t.Helper()
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(key string) bool { return key < from })
	must(t, table.Scan([]byte(from), []byte{0xff}, func(key, value []byte) bool {
		if len(keys) == 0 || string(key) != keys[0] || string(value) != want[keys[0]] {
			t.Fatalf("unexpected entry %.20q = %.20q", key, value)
		}
		keys = keys[1:]
		return true
	}))
	if len(keys) > 0 {
		t.Fatalf("%d keys are missing", len(keys))
	}
}

// The first disk fills up, and writes to both fail at times.
func TestTableKeepsFirstValuesInOrder(t *testing.T) {
	t.Parallel()
	for _, padding := range []int{0, 100, 3000} {
		dice := rand.New(rand.NewPCG(1, uint64(padding)))
		small, large := fakes.NewDisk(1<<20), fakes.NewDisk(1<<30)
		table := newTable(t, &small.Dir, &large.Dir)
		want := map[string]string{}
		from := ""
		for step := range 3000 {
			n := dice.IntN(2500)
			key := fmt.Sprintf("%04d", n) + strings.Repeat("k", n%3*padding)
			got, found, err := table.Get([]byte(key))
			first, known := want[key]
			if err != nil || key >= from && (found != known || string(got) != first) {
				t.Fatalf("%.20q is %.20q, %v, %v; want %.20q", key, got, found, err, first)
			}
			value := strings.Repeat(fmt.Sprint(step), dice.IntN(120))
			must(t, table.Add([]byte(key), []byte(value)))
			if !known {
				want[key] = value
			}
			switch dice.IntN(150) {
			case 0, 1, 2:
				small.Failing.Store(dice.IntN(4) == 0)
				large.Failing.Store(dice.IntN(4) == 0)
				if table.Spill() == nil && table.Memory() != 0 {
					t.Fatalf("%d bytes stay in memory", table.Memory())
				}
			case 3:
				from = fmt.Sprintf("%04d", step/3)
				table.DropBefore([]byte(from))
			}
		}
		expectFrom(t, table, from, want)
		if small.Used() == 0 || large.Used() == 0 {
			t.Errorf("the disks hold %d and %d bytes", small.Used(), large.Used())
		}
	}
}

func TestDropBeforeFreesMemory(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	fill(t, table, 1000)
	table.DropBefore([]byte("z"))
	if table.Memory() > 1000 {
		t.Errorf("%d bytes stay in memory", table.Memory())
	}
}

func TestRepeatedKeysTakeNoSpace(t *testing.T) {
	t.Parallel()
	table := newTable(t, &fakes.NewDisk(2<<20).Dir)
	for range 10 {
		fill(t, table, 500)
		must(t, table.Spill())
	}
}

func TestTablesLeaveSpaceToOthers(t *testing.T) {
	t.Parallel()
	disk := fakes.NewDisk(4 << 20)
	first, second := newTable(t, &disk.Dir), newTable(t, &disk.Dir)
	fill(t, first, 1500)
	fill(t, second, 1500)
	must(t, first.Spill())
	if err := second.Spill(); err == nil || disk.Free() < 2<<20 {
		t.Errorf("%d bytes are left: %v", disk.Free(), err)
	}
	must(t, first.CheckSpace())
	disk.Capacity.Store(2 << 20)
	if first.CheckSpace() == nil {
		t.Error("a table may stay on a full disk")
	}
	first.Close()
	second.Close()
	if disk.Used() != 0 || disk.Free() != 2<<20 {
		t.Errorf("%d bytes are reserved, and %d are free", disk.Used(), disk.Free())
	}
}

func TestDamageIsAnError(t *testing.T) {
	t.Parallel()
	disk := fakes.NewDisk(1 << 20)
	table := newTable(t, &disk.Dir)
	fill(t, table, 10)
	must(t, table.Spill())
	disk.Damaged.Store(true)
	if _, _, err := table.Get([]byte("secret1")); err == nil {
		t.Error("a read has succeeded")
	}
	if table.Add([]byte("secret1"), nil) == nil {
		t.Error("an addition has succeeded")
	}
}

func TestFilesAreEncryptedAndHaveNoName(t *testing.T) {
	t.Parallel()
	dir := spill.NewDir(t.TempDir(), func() int64 { return 1 << 30 })
	file, err := dir.Create()
	if err != nil && strings.Contains(err.Error(), "in memory") && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	must(t, err)
	dir.Create = func() (spill.File, error) { return file, nil }
	table := newTable(t, dir)
	fill(t, table, 100)
	must(t, table.Spill())
	stored := make([]byte, 1<<20)
	if n, _ := file.ReadAt(stored, 0); n < 100<<10 || bytes.Contains(stored, []byte("secret")) {
		t.Errorf("the file has %d bytes: %.40q", n, stored)
	}
	if names, _ := os.ReadDir(dir.Name); len(names) > 0 && runtime.GOOS != "windows" {
		t.Errorf("the directory has %v", names)
	}
}

func BenchmarkAddSmallKeys(b *testing.B) {
	dir := spill.NewDir(b.TempDir(), func() int64 { return 1 << 40 })
	table := newTable(b, dir)
	for b.Loop() {
		must(b, table.Add(fmt.Append(nil, rand.Uint64()), make([]byte, 24)))
		if table.Memory() > 8<<20 {
			must(b, table.Spill())
		}
	}
	b.ReportMetric(float64(dir.Used())/float64(b.N), "disk-B/op")
}
