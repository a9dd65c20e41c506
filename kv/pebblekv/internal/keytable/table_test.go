package keytable

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"testing"
	"unsafe"
)

// newTable returns a table with a limit, and a pointer to the bytes that it has reported.
func newTable(limit int64, hash func([]byte) uint64) (*Table, *int64) {
	if hash == nil {
		seed := maphash.MakeSeed()
		hash = func(key []byte) uint64 { return maphash.Bytes(seed, key) }
	}
	taken := new(int64)
	table := New(Config{MaxBytes: limit, Hash: hash, Resized: func(bytes int64) { *taken += bytes }})
	table.SetLimit(limit)
	return table, taken
}

func keyOf(n int) []byte { return fmt.Appendf(nil, "%036d", n) }

// hits returns the share of the keys in a range that are cached.
func hits(table *Table, from, to int) float64 {
	count := 0
	for n := from; n < to; n++ {
		if _, found := table.Get(nil, keyOf(n)); found {
			count++
		}
	}
	return float64(count) / float64(to-from)
}

func TestPageHasItsStatedSize(t *testing.T) {
	t.Parallel()
	if size := unsafe.Sizeof(page{}); size != pageSize {
		t.Errorf("a page takes %d bytes, want %d", size, pageSize)
	}
}

func TestGetReturnsTheLastValueOrNothing(t *testing.T) {
	t.Parallel()
	for name, hash := range map[string]func([]byte) uint64{
		"a good hash":  nil,
		"few hashes":   func(key []byte) uint64 { return uint64(len(key)%5) * 0x9e3779b97f4a7c15 },
		"a fixed hash": func([]byte) uint64 { return 7 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const maxBytes = 512 << 10
			limit := int64(maxBytes)
			table, taken := newTable(limit, hash)
			rnd := rand.New(rand.NewPCG(1, 2))
			model := map[string][]byte{}
			found := 0
			for step := range 100_000 {
				n := rnd.IntN(1 + rnd.IntN(3000))
				key := fmt.Appendf(nil, "%0*d", n%(maxKey+20), n)
				value := bytes.Repeat([]byte{byte(step)}, []int{0, 8, 8, 60, 400}[rnd.IntN(5)])
				switch action := rnd.IntN(10_000); {
				case action == 0:
					table.Clear()
					clear(model)
				case action < 5:
					limit = rnd.Int64N(maxBytes)
					table.SetLimit(limit)
				case action < 1000:
					table.Remove(key)
					delete(model, string(key))
				case action < 2000:
					if _, known := model[string(key)]; !known {
						model[string(key)] = value
					}
					table.Offer(key, model[string(key)])
				case action < 6000:
					table.Put(key, value)
					model[string(key)] = value
				}
				if got, cached := table.Get(nil, key); cached {
					found++
					if want, known := model[string(key)]; !known || !bytes.Equal(got, want) {
						t.Fatalf("step %d: got %q, want %q (exists: %t)", step, got, want, known)
					}
				}
				if *taken > limit {
					t.Fatalf("step %d: the table takes %d bytes of %d", step, *taken, limit)
				}
			}
			if found < 10_000 {
				t.Errorf("only %d values were found", found)
			}
		})
	}
}

func TestMemoryFollowsTheContent(t *testing.T) {
	t.Parallel()
	const keys, valueSize = 50_000, 20
	table, taken := newTable(16<<20, nil)
	for n := range keys {
		table.Put(keyOf(n), make([]byte, valueSize))
	}
	if rate := hits(table, 0, keys); rate < 0.97 {
		t.Errorf("below the limit, only %.3f of the keys are cached", rate)
	}
	if content := int64(keys * (36 + valueSize)); *taken < content || *taken > 2*content {
		t.Errorf("the table takes %d bytes for %d", *taken, content)
	}
	for n := range keys {
		table.Remove(keyOf(n))
	}
	if *taken != 0 {
		t.Errorf("the empty table takes %d bytes", *taken)
	}
}

func TestFewKeysTakeLittleOfAHighLimit(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	for _, limit := range []int64{3 << 30, 32 << 30} {
		table, taken := newTable(limit, nil)
		for n := range keys {
			table.Put(keyOf(n), keyOf(n))
		}
		if most := limit / 500; *taken > most {
			t.Errorf("%d keys take %d of %d bytes, want at most %d", keys, *taken, limit, most)
		}
		if share := hits(table, 0, keys); share < 0.99 {
			t.Errorf("with a limit of %d bytes, %.2f of the keys are cached, want nearly all", limit, share)
		}
	}
}

func TestKeysInUseSurviveALoadAndALowerLimit(t *testing.T) {
	t.Parallel()
	const hot = 1000
	table, _ := newTable(1<<20, nil)
	for n := range hot {
		table.Put(keyOf(n), nil)
	}
	for n := hot; n < 200*hot; n++ {
		table.Put(keyOf(n), nil)
		table.Get(nil, keyOf(n%hot))
	}
	table.SetLimit(256 << 10)
	if rate := hits(table, 0, hot); rate < 0.9 {
		t.Errorf("only %.3f of the keys in use are cached", rate)
	}
}

func TestOfferNeitherReplacesNorEvicts(t *testing.T) {
	t.Parallel()
	table, _ := newTable(pageSize, nil)
	table.Put(keyOf(0), []byte("put"))
	for n := range 1000 {
		table.Offer(keyOf(n), []byte("off"))
	}
	if got, _ := table.Get(nil, keyOf(0)); string(got) != "put" {
		t.Errorf("the first key has the value %q", got)
	}
	if hits(table, 1, 50) != 1 || hits(table, 500, 1000) != 0 {
		t.Error("the table does not hold the values that were offered first")
	}
}
