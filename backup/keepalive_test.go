package backup

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestRestoreIsNeverSilentForLong(t *testing.T) {
	t.Parallel()
	var sent strings.Builder
	synctest.Test(t, func(t *testing.T) {
		out, in := io.Pipe()
		go func() {
			in.CloseWithError(writeImport(t.Context(), in, func(w *importWriter) error {
				for _, line := range []string{`{"key":"a","value":"1"}`, `{"key":"b"}`} {
					time.Sleep(time.Hour)
					if err := w.writeLine([]byte(line)); err != nil {
						return err
					}
				}
				time.Sleep(time.Hour)
				return nil
			}))
		}()
		for err := error(nil); err == nil; {
			began := time.Now()
			_, err = io.CopyN(&sent, out, 1)
			if silent := time.Since(began); silent > keepAliveEvery {
				t.Errorf("nothing was sent for %v", silent)
			}
		}
	})
	var rejected int64
	totals, err := startNode(t).Import(t.Context(), client.NDJSON, strings.NewReader(sent.String()), func(l client.BulkLine) {
		rejected = max(rejected, l.Line)
	})
	if err != nil || totals.Stored != 1 || totals.Failed != 1 || rejected != 2 {
		t.Errorf("got %+v, with line %d rejected: %v", totals, rejected, err)
	}
}
