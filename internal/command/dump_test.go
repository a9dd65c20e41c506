package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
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
		if got, err := parseDump(b); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", dump, got, err, want)
		}
		for i := range b {
			wrong := bytes.Clone(b)
			wrong[i] ^= 0x10
			if got, err := parseDump(wrong); err != errDumpSum { //nolint:errorlint // it is not wrapped
				t.Errorf("%x with byte %d changed: %q, %v", b, i, got, err)
			}
			if _, err := parseDump(b[:i]); err == nil {
				t.Errorf("%d bytes of %x are taken", i, b)
			}
		}
	}
}

// signed returns a dump of body with a right checksum.
func signed(body []byte) []byte {
	b := binary.LittleEndian.AppendUint16(bytes.Clone(body), dumpVersion)
	return binary.LittleEndian.AppendUint64(b, dumpSum(b))
}

// Whatever is restored is a value of a sensible size or refused, and a value that was dumped is the
// same again.
func FuzzRestore(f *testing.F) {
	f.Add([]byte("\x00\x05hello"))
	f.Add([]byte("\x00\xc1\x2c\x01"))
	f.Add([]byte("\x00\xc3\x09\x40\x64\x01aa\xe0\x57\x00\x01aa"))
	f.Add([]byte("\x00\xc3\x80\xff\xff\xff\xff\x81"))
	f.Fuzz(func(t *testing.T, body []byte) {
		value, err := parseDump(signed(body))
		if err != nil {
			return
		}
		if len(value) > maxString {
			t.Errorf("a value of %d bytes", len(value))
		}
		dumped := dump(&register{entry: &kv.Entry{Value: value}}, make([][]byte, 2))
		_, text, _ := bytes.Cut(dumped.Append(nil), []byte("\r\n"))
		if got, err := parseDump(bytes.TrimSuffix(text, []byte("\r\n"))); err != nil || !bytes.Equal(got, value) {
			t.Errorf("%q is %q again, %v", value, got, err)
		}
	})
}
