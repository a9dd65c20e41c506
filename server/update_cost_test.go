package server

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
)

func TestCollectionMovesIntoPagesOnceItIsChangedInSmallSteps(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		eviction      string
		fields, bytes int
	}{
		"few large fields": {"", 30, 3000},
		"cache":            {"allkeys-lru", 4000, 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := run(t, Config{Store: Store{Eviction: test.eviction}})
			do := func(args ...string) json.RawMessage {
				t.Helper()
				reply, err := s.Client().Command(t.Context(), 0, args)
				if err != nil {
					t.Fatal(err)
				}
				return reply
			}
			paged := func() bool {
				reply := s.first.process.Node.Do(t.Context(), &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("h")}}, nil)
				return collection.TreeOf(&reply.Entry) != 0
			}
			hset := []string{"HSET", "h"}
			for i := range test.fields {
				hset = append(hset, fmt.Sprint("f", i), strings.Repeat("v", test.bytes))
			}
			for _, args := range [][]string{hset, {"EXPIRE", "h", "1000"}, slices.Concat(hset, []string{"new", "1"})} {
				do(args...)
				if paged() {
					t.Fatalf("%s has moved the hash into pages", args[0])
				}
			}
			do("HINCRBY", "h", "n", "1")
			if !paged() {
				t.Error("a small update has left the hash inline")
			}
			if got := fmt.Sprintf("%s %s", do("HINCRBY", "h", "n", "1"), do("HLEN", "h")); got != fmt.Sprint("2 ", test.fields+2) || !paged() {
				t.Errorf("got %s, paged %t", got, paged())
			}
		})
	}
}
