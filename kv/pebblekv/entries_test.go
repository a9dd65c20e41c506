package pebblekv

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// wideEntry returns an entry that does not compress.
func wideEntry(n, size int) kv.Entry {
	rnd := rand.New(rand.NewPCG(uint64(n), 5))
	e := kv.Entry{Key: fmt.Appendf(nil, "wide %d", n), Value: make([]byte, size), Version: kv.Version{Time: 1}}
	for i := 0; i+8 <= size; i += 8 {
		binary.LittleEndian.PutUint64(e.Value[i:], rnd.Uint64())
	}
	return e
}

func deletionOf(e kv.Entry) kv.Entry {
	return kv.Entry{Key: e.Key, Version: kv.Version{Time: e.Version.Time + 1}, Deleted: true}
}

func put(s *Store, e kv.Entry) error {
	return s.Apply(context.Background(), []kv.Entry{e}, nil)
}
