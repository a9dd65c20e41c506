package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc64"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// What a redis-server 7.0 has dumped is read, in each form that it gives to strings.
func TestRestore(t *testing.T) {
	t.Parallel()
	for dump, want := range map[string]string{
		"00000a005d9b5c400f7fa2da":                                                 "",
		"000568656c6c6f0a006372df766534200a":                                       "hello",
		"00c0fb0a0049c4c6f4d7263f68":                                               "-5",
		"00c12c010a00954261f265825c10":                                             "300",
		"00c290eefeff0a002875de7b13eb2800":                                         "-70000",
		"00c3094064016161e057000161610a00e8a3b507b06df271":                         strings.Repeat("a", 100),
		"00c315405a0361626361e010020064e0111a2035e0141d0162640a00fede6f139f88065c": strings.Repeat("abcabcabcabcabcabcabcabcabcabd", 3),
		"00c3094048017878e03b0001797a0a00a2539a5ffd5f7be3":                         strings.Repeat("x", 70) + "yz",
	} {
		b, err := hex.DecodeString(dump)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseDump(&register{limit: defaultLimit}, b); err != nil || string(got.Value) != want {
			t.Errorf("%s: %v, %v; want %q", dump, got, err, want)
		}
		for i := range b {
			wrong := bytes.Clone(b)
			wrong[i] ^= 0x10
			if got, err := parseDump(&register{limit: defaultLimit}, wrong); err != errDumpSum { //nolint:errorlint // it is not wrapped
				t.Errorf("%x with byte %d changed: %v, %v", b, i, got, err)
			}
			if _, err := parseDump(&register{limit: defaultLimit}, b[:i]); err == nil {
				t.Errorf("%d bytes of %x are taken", i, b)
			}
		}
	}
}

// sealed returns a payload with a valid footer.
func sealed(value string) []byte {
	b := binary.LittleEndian.AppendUint16([]byte(value), 10)
	return binary.LittleEndian.AppendUint64(b, ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), b))
}

func TestRestoreRejectsInvalidValues(t *testing.T) {
	t.Parallel()
	for name, value := range map[string]string{
		"an empty list":               "\x01\x00",
		"a duplicate member":          "\x02\x02\x01a\x01a",
		"a score that is NaN":         "\x03\x01\x01a\xfd",
		"a huge count":                "\x01\x81\xff\xff\xff\xff\xff\xff\xff\xff\x01a",
		"trailing bytes":              "\x00\x01ab",
		"a deletion above the end":    "\x13\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00",
		"a module value":              "\x07\x01\x00",
		"a field's TTL out of range":  "\x16\x01\x81\x00\x01\x00\x00\x00\x00\x00\x00\x01f\x01v",
		"a type from a later version": "\x63",
	} {
		ks := newPagedKeys(1<<10, 0)
		reply := restore(ks, [][]byte{nil, []byte("k"), []byte("0"), sealed(value)})
		if err := reply.Err(); err == nil || !strings.HasPrefix(err.Error(), string(errDumpFormat)) || ks.writes != 0 {
			t.Errorf("%s: got %v after %d writes", name, err, ks.writes)
		}
	}
}

func TestRestoreReservesMemoryBeforeItDecompresses(t *testing.T) {
	t.Parallel()
	const references = 10_000 // of 264 bytes each
	value := binary.BigEndian.AppendUint32([]byte("\x00\xc3\x80"), 2+3*references)
	value = binary.BigEndian.AppendUint32(append(value, 0x80), 1+264*references)
	ks := newPagedKeys(1<<10, 0)
	ks.reserve = func(int) error { return errors.New("OOM no memory") }
	args := [][]byte{[]byte("restore"), []byte("k"), []byte("0"), sealed(string(value) + "\x00a" + strings.Repeat("\xe0\xff\x00", references))}
	if err := commandsByName().ByName["restore"].Run(ks, args).Err(); err == nil || err.Error() != "OOM no memory" {
		t.Errorf("got %v", err)
	}
}

// Whatever RESTORE accepts is a valid value, which survives another DUMP and RESTORE.
func FuzzRestore(f *testing.F) {
	f.Add("\x00\xc3\x09\x40\x64\x01aa\xe0\x57\x00\x01aa")
	f.Add("\x00\xc3\x80\xff\xff\xff\xff\x81")
	for _, lines := range []string{"RPUSH k a b", "SADD k a b", "HSET k a b", "HSET k a b c d;HEXPIRE k 9 FIELDS 1 c", "ZADD k 1 a",
		"XADD k 1 a b;XADD k 2 c d;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >"} {
		ks := newPagedKeys(1<<10, 0)
		for line := range strings.SplitSeq(lines, ";") {
			runLine(f, ks, line)
		}
		payload := dumped(ks)
		f.Add(string(payload[:len(payload)-10]))
	}
	f.Fuzz(func(t *testing.T, value string) {
		defer collection.Recover(new(error)) // too large
		e, err := parseDump(&register{limit: defaultLimit}, sealed(value))
		if err != nil {
			return
		}
		if typ := collection.TypeOf(e.ContentType); typ != collection.String && collection.Validate(typ, e.Value) != nil {
			t.Errorf("stored the invalid %s %q", typ, e.Value)
		}
		first := dumped(&register{entry: e, limit: defaultLimit})
		if e, err = parseDump(&register{limit: defaultLimit}, first); err != nil || !bytes.Equal(dumped(&register{entry: e, limit: defaultLimit}), first) {
			t.Errorf("%q does not survive: %v", first, err)
		}
	})
}

// dumped returns the payload of the key k.
func dumped(ks Keyspace) []byte {
	_, payload, _ := bytes.Cut(dump(ks, [][]byte{nil, []byte("k")}).Append(nil), []byte("\r\n"))
	return bytes.TrimSuffix(payload, []byte("\r\n"))
}
