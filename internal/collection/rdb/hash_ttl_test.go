package rdb

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/collection"
)

func readFields(v Value) (fields string, err error) {
	err = v.Read(func(e collection.Element) error {
		fields += fmt.Sprintf("%s=%s@%d ", e.Name, e.Value, e.Expires)
		return nil
	})
	return fields, err
}

func TestDumpOfFieldTTLs(t *testing.T) {
	t.Parallel()
	fields := []collection.Element{{Name: []byte("a")}, {Name: []byte("b"), Expires: 20}, {Name: []byte("c")}, {Name: []byte("d"), Expires: 11}}
	for n, want := range map[int][]byte{
		1: seal([]byte("\x04\x01\x01a\x00"), 9),
		4: seal([]byte("\x18"+millis(11)+"\x04"+"\x00\x01a\x00"+"\x0a\x01b\x00"+"\x00\x01c\x00"+"\x01\x01d\x00"), 12),
	} {
		if got, err := Dump(collection.Hash, slices.Values(fields[:n])); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d fields: got %q and %v, want %q", n, got, err, want)
		}
	}
}

func TestPayloadVersionDecidesWhatType22Is(t *testing.T) {
	t.Parallel()
	redis, valkey := seal([]byte("\x16\x01\x09\x01f\x01v"), 12), seal([]byte("\x16\x01\x01f\x01v"+millis(9)), 80)
	for _, payload := range [][]byte{redis, valkey} {
		if got, err := readFields(OpenPayload(bytes.NewReader(payload), int64(len(payload)), nil)); err != nil || got != "f=v@9 " {
			t.Errorf("%q: got %q and %v", payload, got, err)
		}
		// A stream shows the version last.
		got, err := readFields(OpenPayload(iotest.HalfReader(bytes.NewReader(payload)), int64(len(payload)), nil))
		if (err == nil) != bytes.Equal(payload, valkey) || err == nil && got != "f=v@9 " {
			t.Errorf("%q as a stream: got %q and %v", payload, got, err)
		}
	}
}

func TestRejectsFieldTTLsOutOfRange(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		"\x18" + millis(collection.MaxExpiry) + "\x01\x02\x01f\x01v",
		"\x18" + millis(-1) + "\x01\x05\x01f\x01v",
		"\x19" + millis(0) + listpack("f", "v", "-5"),
	} {
		payload := seal([]byte(value), 12)
		if _, err := readFields(OpenPayload(bytes.NewReader(payload), int64(len(payload)), nil)); !strings.Contains(fmt.Sprint(err), "out of range") {
			t.Errorf("%q: got %v", value, err)
		}
	}
}

func TestFileHasTheNewerVersionOnlyForFieldTTLs(t *testing.T) {
	t.Parallel()
	const prefix = "earlier output"
	for _, test := range []struct {
		expires int64
		flags   int
		header  string
	}{{0, 0, "REDIS0010"}, {77, 0, "REDIS0012"}, {77, os.O_APPEND, "REDIS0010"}} {
		name := filepath.Join(t.TempDir(), "dump.rdb")
		f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|test.flags, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(f, prefix)
		// The only TTL follows a field that has gone to the temporary file.
		fields := []collection.Element{{Name: []byte("a"), Value: make([]byte, spillSize)}, {Name: []byte("b"), Expires: test.expires}, {Name: []byte("c")}}
		w := NewWriter(f)
		w.Begin(collection.Hash)
		for _, e := range fields {
			w.Add(e)
		}
		w.End(0, []byte("k"), 0)
		if err := w.Finish(); err != nil {
			t.Fatal(err)
		}
		f.Close()
		data, _ := os.ReadFile(name)
		got, err := describe(data[len(prefix):])
		want := "0 k 0 hash: a=" + string(fields[0].Value) + map[int64]string{0: " b= c=", 77: " b=@77 c="}[test.expires]
		if err != nil || got != want || !bytes.HasPrefix(data, []byte(prefix+test.header)) {
			t.Errorf("%+v: wrote %.30q, and read %q with %v", test, data, got[max(0, len(got)-12):], err)
		}
	}
}
