package main

import (
	"slices"
	"strings"
	"testing"
)

func TestDatabaseFilterJoinsLinesAcrossWrites(t *testing.T) {
	t.Parallel()
	const wanted = `{"key":"a","db":3,"value":"1"}` + "\n"
	const all = wanted + `{"key":"b","type":"hash","elements":{"db":3}}` + "\n" + wanted
	for size := 1; size <= len(all); size++ {
		var out strings.Builder
		filter := databaseFilter{out: &out, db: 3}
		for piece := range slices.Chunk([]byte(all), size) {
			if _, err := filter.Write(piece); err != nil {
				t.Fatal(err)
			}
		}
		if out.String() != wanted+wanted {
			t.Fatalf("in writes of %d bytes: got %q", size, &out)
		}
	}
}
