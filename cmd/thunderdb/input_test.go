package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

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
		{"mac.csv", "", "a,\"1\n2\"\rb,\"3\r\n4\"\r", client.CSV, "a,\"1\n2\"\rb,\"3\r\n4\"\r"},
		{"quoted-cr.csv", "", "a,\"1\r2\"", client.CSV, "a,\"1\r2\""},
		{"indented.json", "", "\ufeff{\r\n \"key\": \"a\"\r\n}", client.NDJSON, `{"key":"a"}` + "\n"},
		{"empty", "", "", client.Text, ""},
		{"unicode.txt", "", utf16, client.Text, "a 1\n"},
		{"packed", "", packed.String(), client.Text, "a 1\n"},
		{"packed.TXT.GZ", "", packed.String(), client.Text, "a 1\n"},
		{"no-mark.txt", "", utf16[2:], "", "is not text"},
		{"book.csv", "", "PK\x03\x04\x14\x00", "", "is not text"},
		{"dump.rdb.xz", "", "\xfd7zXZ\x00\x00\n", "", "compressed with xz; unpack it"},
		{"dump.rdb", "", "BZh91AY&SY\n", "", "compressed with bzip2; unpack it"},
		{"dump.tar", "", "dump.rdb" + strings.Repeat("\x00", 249) + "ustar  \x00", "", "a tar archive; unpack it"},
		{"stamped", "", "#TS:1798248000\r\n*2\r\n$6\r\nSELECT\r\n", "", "(AOF)"},
		{"commands", "", "*1\r\n$5\r\nMULTI\r\n", "", "(AOF)"},
		{"for-pipe", "", "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n", "", "redis-cli --pipe"},
		{"for-pipe-with-lf", "", "*3\n$3\nSET\n$1\na\n$1\n1\n", "", "redis-cli --pipe"},
		{"inline", "", "SET a 1\nSET b 2\n", "", "redis-cli --pipe"},
		{"manifest", "", "file my.aof.1.base.rdb seq 1 type b\n", "", "(AOF)"},
		{"stamped", "text", "#TS:1\r\n", client.Text, "#TS:1\r\n"},
		{"script", "", "SET a 1\r\nhset b f v\r\n", "", "looks like Redis commands"},
		{"words", "", "set a group\nsetting a value\n", client.Text, "set a group\nsetting a value\n"},
		{"stars", "", "*1 one\r\nfile x\r\n", client.Text, "*1 one\r\nfile x\r\n"},
		{"export", "", "\xef\xbb\xbf" + `{"key":"a b"}`, "", "use --format ndjson"},
		{"rows", "", `{ "id": 1 } { "id": 2 }`, "", "--key-column"},
		{"object", "", "\ufeff{\r \"id\": \"1\"\r}\r", client.NDJSON, `{"key":"id","value":"1"}` + "\n"},
		{"row.ndjson", "", `{"id":"1"}`, client.NDJSON, `{"id":"1"}`},
		{"bad-first.json", "", "{\"id\":1,}\n{\"key\":\"a\"}\n", client.NDJSON, "{\"id\":1,}\n{\"key\":\"a\"}\n"},
		{"mac", "", "a: 1\rb: 2\r", "", "looks like YAML"},
		{"export", "text", `{"key":"a b"}`, client.Text, `{"key":"a b"}`},
		{"columns", "", "Key;Value\r\na;b c\r\n", "", "use --format csv"},
	} {
		path := filepath.Join(t.TempDir(), test.name)
		if err := os.WriteFile(path, []byte(test.in), 0o600); err != nil {
			t.Fatal(err)
		}
		in, err := openInput(path, test.format, jsonSelection{}, nil)
		if err == nil {
			err = in.refuseDoubts(consent{format: test.format})
		}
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

func TestRecognizesAnAOFInAPipeOrDirectory(t *testing.T) {
	t.Parallel()
	if _, err := openInput("-", "", jsonSelection{}, iotest.OneByteReader(strings.NewReader("#TS:1\r\n"))); err == nil || !strings.Contains(err.Error(), "(AOF)") {
		t.Errorf("a slow pipe: %v", err)
	}
	for file, want := range map[string]string{"appendonly.aof.1.incr.aof": "(AOF)", "000001.ndjson.zst": "thunderdb restore", "other": "is a directory; name a file"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := openInput(dir, "", jsonSelection{}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a directory with %s: %v", file, err)
		}
	}
}
