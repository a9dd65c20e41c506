package charset

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
)

// Normalize returns a small configuration file, such as a token or PEM file, as UTF-8 with
// LF line endings. It decodes UTF-16, converts CR and CRLF, and removes a final Ctrl-Z and
// the white space around each line. It also removes every byte order mark, because
// concatenated files have several. Line numbers are preserved.
func Normalize(file []byte) []byte {
	text := bytes.ReplaceAll(decodeUTF16(file), []byte(Mark), nil)
	text = bytes.TrimSuffix(text, []byte("\x1a"))
	out := make([]byte, 0, len(text)+1)
	for chunk := range bytes.Lines(text) {
		for line := range bytes.SplitSeq(bytes.TrimRight(chunk, "\r\n"), []byte("\r")) {
			out = append(append(out, bytes.TrimSpace(line)...), '\n')
		}
	}
	return out
}

// decodeUTF16 converts a file that starts with a UTF-16 byte order mark or with an ASCII
// character in UTF-16. It returns any other file unchanged.
func decodeUTF16(file []byte) []byte {
	var order unicode.Endianness
	switch {
	case len(file) < 2:
		return file
	case string(file[:2]) == "\xff\xfe", file[1] == 0:
		order = unicode.LittleEndian
	case string(file[:2]) == "\xfe\xff", file[0] == 0:
		order = unicode.BigEndian
	default:
		return file
	}
	text, _ := unicode.UTF16(order, unicode.UseBOM).NewDecoder().Bytes(file) // invalid input becomes U+FFFD
	return text
}
