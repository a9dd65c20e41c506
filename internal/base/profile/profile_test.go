package profile

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
)

func TestLargeRecordingStopsAndKeepsItsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out io.Writer
		start := func(w io.Writer) error {
			out = w
			_, err := w.Write(make([]byte, maxBytes))
			return err
		}
		data, err := record(t.Context(), start, func() { io.WriteString(out, "end") })
		if err != nil || !bytes.HasSuffix(data, []byte("end")) {
			t.Errorf("got %d bytes and error %v, want the recorder's last write too", len(data), err)
		}
	})
}
