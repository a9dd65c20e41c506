package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
)

// The end-to-end tests cover what Redis 7.0 writes and loads. These cover the encodings of other versions.

func str(s string) string { return string(appendString(nil, []byte(s))) }

func millis(at int64) string { return string(appendMillis(nil, at)) }

func rawID(ms uint64) string { return string(appendRawID(nil, stream.ID{Millis: ms})) }

func listpack(entries ...string) string {
	var w listpackWriter
	for _, e := range entries {
		w.string([]byte(e))
	}
	return string(appendListpack(nil, &w, &listpackWriter{}))
}

// ziplist takes encoded entries without the size of their predecessors.
func ziplist(entries ...string) string {
	body := "\x00" + strings.Join(entries, "\xfe\x00\x01\x00\x00") + "\xff"
	header := binary.LittleEndian.AppendUint64(nil, uint64(ziplistHeader+len(body)))
	return str(string(binary.LittleEndian.AppendUint16(header, uint16(len(entries)))) + body)
}

func file(header, items string) []byte {
	data := []byte(header + items + "\xff")
	return binary.LittleEndian.AppendUint64(data, checksum(0, data))
}

// describe returns a line for each item of a file, and for each reason why it may be incomplete.
func describe(data []byte) (string, error) {
	var lines []string
	err := ReadFile(iotest.HalfReader(bytes.NewReader(data)), func(item *Item) error {
		line := fmt.Sprintf("%d %s %d %s:", item.DB, item.Key, item.Expires, item.Value.Type)
		err := item.Value.Read(func(e collection.Element) error {
			switch item.Value.Type {
			case collection.Hash:
				line += fmt.Sprintf(" %s=%s", e.Name, e.Value)
				if e.Expires != 0 {
					line += fmt.Sprint("@", e.Expires)
				}
			case collection.SortedSet:
				line += fmt.Sprintf(" %s=%v", e.Name, e.Score)
			case collection.Stream:
				line += strings.ToLower(fmt.Sprintf(" %v", stream.Decode(e)))
			default:
				line += fmt.Sprintf(" %.20s", e.Name)
			}
			return nil
		})
		if rejection, ok := errors.AsType[Rejection](err); ok {
			line, err = fmt.Sprintf("%s rejected: %.30s", item.Key, rejection), nil
		}
		lines = append(lines, line)
		return err
	}, func(reason error) error {
		lines = append(lines, reason.Error())
		return nil
	})
	return strings.Join(lines, "\n"), err
}

const metadata = "\xf3\x02" + "meta\x02\x05\x00" + "more\x05\x01x\x00"

type sample struct{ name, header, items, want string }

func samples() []sample {
	const redis, module = "REDIS0014", "\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03" + "\x02\x02\x05\x01x\x04aaaaaaaa\x03aaaa\x01\x07\x00"
	node := "\x01" + str(rawID(5)) + listpack("1", "1", "1", "f", "0", "3", "0", "0", "x", "4", "2", "1", "0", "v", "4")
	counters, pending := "\x01\x06\x00"+"\x06\x00\x05\x00\x02", "\x01"+rawID(6)+millis(7)+"\x03"
	consumer := "\x01\x01c" + millis(8)
	group := "\x01\x01g\x06\x00\x02" + pending + consumer + millis(-1) + "\x01" + rawID(6)
	const entry, delivered = "0 k 0 stream: {6-0 [2 1 102 1 118]} ", " {[103] [99] 6-0 7 3} {[103] [99] 6-0}"
	const newStream = entry + "{6-0 5-0 2} {[103] 6-0 2} {[103] [99] 8 -1}" + delivered
	return []sample{
		{"opcodes", redis, "\xfa\x01a\xc0\x01\xfe\x03\xfb\x01\x01\xf4\x01\x02\x03\xfd\x02\x00\x00\x00\xf8\x40\xff\x00\x01a\x01x\xf9\x05\x6b\x01\x00\x01b\xc1\xfe\xff",
			"3 a 2000 string: x\n3 b 0 string: -2"},
		{"expiry at the epoch", redis, "\xfc" + millis(0) + "\x00\x01k\x00", "0 k 1 string: "},
		{"ziplist", "REDIS0006", "\x0a\x01k" + ziplist("\x01a", "\x40\x01b", "\x80\x00\x00\x00\x01c", "\xf1", "\xfd", "\xfe\xff",
			"\xc0\x00\x80", "\xf0\x00\x00\x80", "\xd0\xff\xff\xff\x7f", "\xe0"+millis(-1<<40)),
			"0 k 0 list: a b c 0 12 -1 -32768 -8388608 2147483647 -1099511627776"},
		{"quicklist", "REDIS0007", "\x0e\x01k\x02" + ziplist("\x01a") + ziplist("\x01b", "\xf2"), "0 k 0 list: a b 1"},
		{"plain list node", redis, "\x12\x01k\x02\x01\x01a\x02" + listpack("b"), "0 k 0 list: a b"},
		{"hash ziplist", "REDIS0006", "\x0d\x01k" + ziplist("\x01a", "\xf2"), "0 k 0 hash: a=1"},
		{"zipmap", "REDIS0006", "\x09\x01k" + str("\x02\x01a\x01\x02x??\x01b\xfe\x01\x00\x00\x00\x00y\xff"), "0 k 0 hash: a=x b=y"},
		{"sorted set ziplist", "REDIS0006", "\x0c\x01k" + ziplist("\x01a", "\x04-inf", "\x01b", "\xf3"), "0 k 0 zset: a=-Inf b=2"},
		{"text scores", "REDIS0006", "\x03\x01k\x03\x01a\x031.5\x01b\xfe\x01c\xff", "0 k 0 zset: a=1.5 b=+Inf c=-Inf"},
		{"set listpack", redis, "\x14\x01k" + listpack("a", "b"), "0 k 0 set: a b"},
		{"wide intset", redis, "\x0b\x01k" + str("\x08\x00\x00\x00\x01\x00\x00\x00"+millis(-1<<40)), "0 k 0 set: -1099511627776"},
		{"field TTLs", redis, "\x18\x01a" + millis(9) + "\x02\x01\x01f\x01v\x00\x01g\x01v" + "\x19\x01b" + millis(9) + listpack("f", "v", "9") +
			"\x19\x01c" + millis(0) + listpack("f", "v", "0"),
			"0 a 0 hash: f=v@9 g=v\n0 b 0 hash: f=v@9\n0 c 0 hash: f=v"},
		{"field TTLs of release candidates", redis, "\x16\x01a\x02\x09\x01f\x01v\x00\x01g\x01v" + "\x17\x01b" + listpack("f", "v", "9", "g", "v", "0"),
			"0 a 0 hash: f=v@9 g=v\n0 b 0 hash: f=v@9 g=v"},
		{"Valkey's field TTLs", "VALKEY080", "\x16\x01a\x01\x01f\x01v" + millis(9) + "\x16\x01b\x01\x01f\x01v" + millis(-1),
			"0 a 0 hash: f=v@9\n0 b 0 hash: f=v"},
		{"modules", redis, "\xf7" + module + "\x07\x01a" + module + "\x00\x01b\x01x",
			"ReJSON-RL rejected: the global data of modules, su\na rejected: the module type ReJSON-RL is n\n0 b 0 string: x"},
		{"unused module", redis, "\xf7" + module[:9] + "\x02\x01\x00" + "\xf7" + module[:9] + "\x02\x02\x02\x00\x05\x00\x00", ""},
		{"functions", redis, "\xf5" + str("#!lua name=lib\n--name=x"), "lib rejected: FUNCTION is not supported; use"},
		{"AOF base", redis, "\xfa" + str("aof-base") + "\xc0\x01", ErrAOFBase.Error()},
		{"stream 1", "REDIS0009", "\x0f\x01k" + node + "\x01\x06\x00" + "\x01\x01g\x06\x00" + pending + consumer + "\x01" + rawID(6),
			entry + "{6-0 0-0 1} {[103] 6-0 1} {[103] [99] 8 8}" + delivered},
		{"stream 3", redis, "\x15\x01k" + node + counters + group, newStream},
		{"stream 4", redis, "\x1a\x01k" + node + counters + group + "\x01\x02\x01\x01p\x01\x01i\x06\x00\x01\x00", newStream},
		{"stream 5", redis, "\x1b\x01k" + node + counters + "\x01\x01g\x06\x00\x02" + pending + "\x00\x01" + rawID(6) + "\x01\x02\x00\x00\x00",
			"k rejected: the group \"g\" has pending entr"},
		{"wrong stream length", redis, "\x15\x01k" + node + "\x09" + counters[1:] + group, newStream},
		{"too few added entries", redis, "\x15\x01k" + node + counters[:7] + "\x00\x00", entry + "{6-0 5-0 1}"},
		{"future Redis", "REDIS0099", "\x00\x01k\x01v", "0 k 0 string: v"},
		{"future Valkey", "VALKEY099", "\x00\x01k\x01v", "0 k 0 string: v"},
		{"key attributes", redis, "\xfc" + millis(9) + "\xf1" + metadata + "\x00\x01a\x01x" + metadata + "\x00\x01b\x01y",
			"key attributes rejected: the module metadata and no-evi\n0 a 9 string: x\n0 b 0 string: y"},
		{"slot import", "VALKEY080", "\xf3" + str("job") + "\x02\x00\x05\x07\x7f\xff" + "\x00\x01k\x01v",
			ErrImportingSlots.Error() + "\n0 k 0 string: v"},
		{"hash templates", "REDIS0015", "\xf2\x07\x02\x01f\x01g" + "\x1e\x01a" + listpack("7", "1", "2") + "\x20\x01b\x07\x01x\xc0\x05",
			"0 a 0 hash: f=1 g=2\n0 b 0 hash: f=x g=5"},
		{"hashes with their own templates", "REDIS0015", "\x1d\x01a\x00" + listpack("f", "g") + listpack("0", "1", "2") + "\x1f\x01b\x01\x01\x01f\x01x",
			"0 a 0 hash: f=1 g=2\n0 b 0 hash: f=x"},
		{"array", redis, "\x1c\x01a\x03\x01\x09" + "\x00\x01" + millis(1) + "\x01\x03\x01x" + "\x09\x00\x01y" + "\x00\x01b\x01x",
			"a rejected: the array type is not supporte\n0 b 0 string: x"},
		{"oversized string", redis, "\x01\x01a\x02\xc3\x01\x80\x10\x00\x00\x00?\x01x\x00\x01b\x01x", "a rejected: it has a string of 268435456 b\n0 b 0 string: x"},
	}
}

func TestReadsAllEncodings(t *testing.T) {
	t.Parallel()
	for _, s := range samples() {
		data := file(s.header, s.items)
		if got, err := describe(data); err != nil || got != s.want {
			t.Errorf("%s: got %v\n%s\nwant\n%s", s.name, err, got, s.want)
		}
		// Values that are not read are skipped.
		if err := ReadFile(bytes.NewReader(data), func(*Item) error { return nil }, func(error) error { return nil }); err != nil {
			t.Errorf("%s: skipping: %v", s.name, err)
		}
	}
}

func TestDetectsTruncationAndChangedBytes(t *testing.T) {
	t.Parallel()
	for _, s := range samples() {
		data := file(s.header, s.items)
		for i := range data {
			changed := bytes.Clone(data)
			changed[i] ^= 0x80
			for _, damaged := range [][]byte{data[:i], changed} {
				_, err := describe(damaged)
				if e, ok := errors.AsType[*FormatError](err); !ok || e.Offset > int64(len(damaged)) {
					t.Fatalf("%s: %q: got %v", s.name, damaged, err)
				}
			}
		}
	}
}

func TestFileEndings(t *testing.T) {
	t.Parallel()
	good := string(file("REDIS0010", ""))
	for data, want := range map[string]string{
		"REDIS0004\xff":                            "",
		"REDIS0010\xff" + millis(0):                "",
		good + strings.Repeat("0a", 20):            "",
		good + good:                                "at byte 18: unexpected data",
		string(file("REDIS0000", "")):              "not an RDB file",
		string(file("VALKEY080", "\x18\x01k")):     `key "k" has type 24 of RDB version 80`,
		string(file("REDIS0099", "\x63\x01k")):     `key "k" has type 99 of RDB version 99`,
		string(file("VALKEY081", "\xf2")):          "opcode 242 of RDB version 81",
		string(file("REDIS0015", "\x20\x01k\x07")): "hash template 7 is not defined",
		string(file("REDIS0015", "\xf2\x07\x01\x01f\x1e\x01k"+listpack("7"))):           "invalid listpack",
		string(file("REDIS0015", "\xf2\x07\x01\x01f\x1e\x01k"+listpack("7", "1", "2"))): "invalid listpack",
	} {
		if _, err := describe([]byte(data)); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", data, err, want)
		}
	}
}

func TestPayloadOfANewerVersionWithAttributes(t *testing.T) {
	t.Parallel()
	payload := seal([]byte("\xf1"+metadata+"\x1f\x01\x02\x01f\x01g\x01x\x01y"), 99)
	got, reserved := "", 0
	value := OpenPayload(bytes.NewReader(payload), int64(len(payload)), func(n int) { reserved += n })
	err := value.Read(func(e collection.Element) error {
		got += fmt.Sprintf("%s=%s ", e.Name, e.Value)
		return nil
	})
	if !ValidPayload(payload) || err != nil || got != "f=x g=y " || reserved != 2*nameOverhead {
		t.Errorf("got %q and %v, with %d bytes reserved", got, err, reserved)
	}
}

// A string of 16,378 bytes makes an entry of 16,383, whose back length differs between versions of Redis.
func TestBackLengthsAtTheEndOfAWidth(t *testing.T) {
	t.Parallel()
	for size, backLengths := range map[int][]string{
		16377:   {"\x7f\xfe"},
		16378:   {"\x00\xff\xff", "\x7f\xff"},
		16379:   {"\x01\x80\x80"},
		2097146: {"\x00\xff\xff\xff", "\x7f\xff\xff"},
	} {
		var w listpackWriter
		w.string(bytes.Repeat([]byte("x"), size))
		entry := w.entries[: 5+size : 5+size]
		if written := string(w.entries[len(entry):]); written != backLengths[0] {
			t.Errorf("%d bytes: wrote %q", size, written)
		}
		for _, backLength := range backLengths {
			first, second := listpackWriter{append(entry, backLength...), 1}, listpackWriter{}
			second.int(0)
			got, err := describe(file("REDIS0011", "\x14\x01k"+string(appendListpack(nil, &first, &second))))
			if err != nil || !strings.HasSuffix(got, "xx 0") {
				t.Errorf("%d bytes with %q: got %q, %v", size, backLength, got, err)
			}
		}
	}
}

func TestWriterSpillsLargeCollections(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	w := NewWriter(&out)
	var want []string
	for db := range 2 {
		w.Begin(collection.List)
		line := fmt.Sprintf("%d k 5 list:", db)
		for i := range 11 {
			item := fmt.Sprint(i, strings.Repeat("x", spillSize/4))
			if err := w.Add(collection.Element{Name: []byte(item)}); err != nil || len(w.value.body) > spillSize {
				t.Fatalf("%v, with %d bytes in memory", err, len(w.value.body))
			}
			line += " " + item[:20]
		}
		want = append(want, line)
		if w.End(db, []byte("k"), 5) != nil || w.spill != nil {
			t.Fatal("End failed, or kept its temporary file")
		}
	}
	if err := w.Finish(); err != nil {
		t.Fatal(err)
	}
	if got, err := describe(out.Bytes()); err != nil || !slices.Equal(strings.Split(got, "\n"), want) {
		t.Errorf("got %v\n%s", err, got)
	}
}

func TestWriterNamesTMPDIRIfItCannotBuffer(t *testing.T) {
	for _, name := range []string{"TMPDIR", "TMP"} { // Windows reads the second.
		t.Setenv(name, "/no/such/directory")
	}
	w := NewWriter(new(bytes.Buffer))
	w.Begin(collection.List)
	err := w.Add(collection.Element{Name: make([]byte, spillSize)})
	if err == nil {
		err = w.Add(collection.Element{Name: make([]byte, spillSize)})
	}
	if err == nil || !strings.Contains(err.Error(), "set TMPDIR") {
		t.Errorf("got %v, want an error that names TMPDIR", err)
	}
}

func FuzzReadFile(f *testing.F) {
	for _, s := range samples() {
		f.Add(file(s.header, s.items))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, err := describe(data)
		if e, ok := errors.AsType[*FormatError](err); err != nil && (!ok || e.Offset > int64(len(data))) {
			t.Errorf("got %v", err)
		}
	})
}
