package backup

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestCollectionsSurviveFullAndIncrementalBackups(t *testing.T) {
	t.Parallel()
	from, to, at := startNode(t), startNode(t), dir(t.TempDir())
	// 2 bytes of header and 3 of length make this list exactly as large as the value limit.
	largest := `{"key":"largest","type":"list","elements":["` + strings.Repeat(`\u0000`, 1<<20-5) + `"]}`
	for i, lines := range [][]string{{
		`{"key":"a","type":"hash","elements":[[{"b64":"/w=="},""]],"expires":"2999-01-01T00:00:00.001Z"}`,
		`{"key":"b","value":"text","content_type":"text/plain"}`,
		`{"key":"c","type":"hash","elements":{"key":"x","deleted":"true"}}`,
		`{"key":"d","type":"list","elements":["x","x"]}`,
	}, {
		`{"key":"b","type":"zset","elements":[["low","-inf"],[{"b64":"/w=="},0.1],["high","inf"]]}`,
		`{"key":"d","value":"text","content_type":"text/plain"}`,
		`{"key_b64":"/w==","type":"set","elements":["",{"b64":"/w=="}]}`,
		`{"key":"a","db":3,"type":"list","elements":["x"]}`,
		largest,
	}} {
		_, err := from.Import(t.Context(), client.NDJSON, strings.NewReader(strings.Join(lines, "\n")), nil)
		must(t, err)
		if b := backUp(t, from, at, false); (b.After == "") != (i == 0) {
			t.Errorf("backup %d is based on %q", i, b.After)
		}
		_, err = newest(t, at).Restore(t.Context(), to, "", Overwrite, nil)
		must(t, err)
		restored := export(t, to)
		for _, line := range lines {
			if !strings.Contains(restored, line+"\n") {
				t.Errorf("backup %d lost %.100s", i, line)
			}
		}
		if restored != export(t, from) {
			t.Errorf("the clusters differ after restoring backup %d", i)
		}
	}
}
