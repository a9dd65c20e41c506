package ingest

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
)

func TestLogKeepsOnlyRecentKeys(t *testing.T) {
	t.Parallel()
	var log KeyLog
	const keys = 60_000 // more than fit
	name := func(i int) []byte { return []byte(strconv.Itoa(i) + strings.Repeat("k", 1000)) }
	for i := range keys {
		log.Add(i%16, name(i), false)
		log.Add(i%16, name(i), true)
	}
	if _, found := log.Find(1); found || len(log.chunks) > logChunks {
		t.Errorf("the log has %d chunks, and the first line: %t", len(log.chunks), found)
	}
	for line := int64(keys); line <= 2*keys; line++ {
		i := int(line-1) / 2
		if key, _ := log.Find(line); key.Line != int64(2*i+1) || key.DB != i%16 || !bytes.Equal(key.Name, name(i)) || !key.InParts {
			t.Fatalf("line %d: got %v from line %d", line, key, key.Line)
		}
	}
}
