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
