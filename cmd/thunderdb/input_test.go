package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"

	"github.com/thunderdb/thunderdb/client"
)

func TestOpenInput(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = io.WriteString(z, "a 1\n") // into memory
	_ = z.Close()
	const utf16 = "\xff\xfea\x00 \x001\x00\n\x00"
	for _, test := range []struct {
		name, format, in string
		want             client.Format
		text             string // of the records, or of the error where want is ""
	}{
		{"pairs", "", "a 1\n", client.Text, "a 1\n"},
		{"X.CSV", "", "a,1\n", client.CSV, "a,1\n"},
		{"x.Tsv", "", "a\t1\n", client.CSV, "a\t1\n"},
		{"x.JSONL", "", "{}\n", client.NDJSON, "{}\n"},
		{"x.json", "", "{}\n", client.NDJSON, "{}\n"},
		{"x.csv", "text", "a 1\n", client.Text, "a 1\n"},
		{"mac.csv", "", "a,\"1\n2\"\rb,\"3\r\n4\"\r", client.CSV, "a,\"1\n2\"\nb,\"3\r\n4\"\n"},
		{"quoted-cr.csv", "", "a,\"1\r2\"", client.CSV, "a,\"1\r2\""},
		{"indented.json", "", "\ufeff{\r\n \"key\": \"a\"\r\n}", client.NDJSON, `{"key":"a"}` + "\n"},
		{"empty", "", "", client.Text, ""},
		{"unicode.txt", "", utf16, client.Text, "a 1\n"},
		{"packed", "", packed.String(), client.Text, "a 1\n"},
		{"packed.TXT.GZ", "", packed.String(), client.Text, "a 1\n"},
		{"no-mark.txt", "", utf16[2:], "", "is not text"},
		{"book.csv", "", "PK\x03\x04\x14\x00", "", "is not text"},
		{"export", "", "\xef\xbb\xbf" + `{"key":"a b"}`, "", "use --format ndjson"},
		{"object", "", `{ "id": 1 }`, "", "use --format ndjson"},
		{"export", "text", `{"key":"a b"}`, client.Text, `{"key":"a b"}`},
		{"columns", "", "Key\tValue\r\na\tb c\r\n", "", "use --format csv"},
	} {
		path := filepath.Join(t.TempDir(), test.name)
		if err := os.WriteFile(path, []byte(test.in), 0o600); err != nil {
			t.Fatal(err)
		}
		in, err := openInput(path, test.format, nil)
		if test.want == "" {
			if err == nil || !strings.Contains(err.Error(), test.text) {
				t.Errorf("%s: %v, want %q", test.name, err, test.text)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		got, err := io.ReadAll(in)
		if err != nil || string(got) != test.text || in.format != test.want {
			t.Errorf("%s: %q as %s, %v", test.name, got, in.format, err)
		}
		if err := in.Close(); err != nil {
			t.Error(err)
		}
	}
}
