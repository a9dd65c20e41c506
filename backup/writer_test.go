package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// writeFiles stores lines as the data files of a backup.
func writeFiles(ctx context.Context, to Target, folder string, records io.Reader) ([]File, error) {
	w := writer{backup: &Backup{Name: folder, target: to}, lines: newExportLines(records, 1), fileSize: fileSize}
	_, err := w.write(ctx, math.MaxInt)
	return w.backup.Files, err
}

func TestWriterStopsOnlyBetweenRecords(t *testing.T) {
	t.Parallel()
	records := `{"key":"a","part":1,"more":true}` + "\n" + `{"key":"a","part":2}` + "\n" + `{"key":"b"}` + "\n"
	b := &Backup{Name: "b", target: dir(t.TempDir())}
	w := writer{backup: b, lines: newExportLines(strings.NewReader(records), 1), fileSize: 1}
	if more, err := w.write(t.Context(), 1); err != nil || !more || len(b.Files) != 2 || b.Records() != 1 {
		t.Errorf("wrote %+v, more: %t, %v", b.Files, more, err)
	}
}

func TestExportLinesContinueAfterAnyKey(t *testing.T) {
	t.Parallel()
	var lines []string
	for _, key := range []string{`"key":"` + strings.Repeat(`\u0001`, 1024) + `"`, `"key":"db"`, `"key_b64":"gA=="`, `"key":"db","db":3`} {
		lines = append(lines, fmt.Sprintf(`{%s,"value":"%s"}`+"\n", key, strings.Repeat("v", 200<<10)))
	}
	for i, line := range lines {
		last, err := parseRecord([]byte(line), 1)
		must(t, err)
		l := newExportLines(strings.NewReader(strings.Join(lines, "")), 1)
		l.skipThrough = &last
		var rest bytes.Buffer
		for err == nil {
			_, err = l.copyNext(&rest)
		}
		if !errors.Is(err, io.EOF) || rest.String() != strings.Join(lines[i+1:], "") {
			t.Errorf("after line %d: %.40q, %v", i, rest.String(), err)
		}
	}
}

func TestLongChainNeedsNoMoreMemoryThanAShortOne(t *testing.T) {
	t.Parallel()
	line := `{"key":"k","value":"` + strings.Repeat("v", 1000) + `"}` + "\n"
	s := &saver{fileSize: fileSize}
	// A reader holds one file, which may not compress, and two windows.
	memoryOfLink := func(base *Backup) int64 {
		b := &Backup{Name: "b", Manifest: Manifest{Partitions: 1}, target: dir(t.TempDir()), after: base}
		_, err := s.newWriter(b, strings.NewReader(strings.Repeat(line, fileSize/len(line)))).write(t.Context(), 1)
		must(t, err)
		data, err := b.readFile(t.Context(), &b.Files[0])
		must(t, err)
		var header zstd.Header
		must(t, header.Decode(data))
		return b.Records()*int64(len(line)) + 2*int64(header.WindowSize)
	}
	slow := &Backup{}
	slow.Ended = slow.Began.Add(slowWhole)
	long := maxLinks * memoryOfLink(&Backup{after: slow})
	short := maxChanges * memoryOfLink(&Backup{})
	if long > short {
		t.Errorf("the longest chain needs %d bytes, and an ordinary one %d", long, short)
	}
}
