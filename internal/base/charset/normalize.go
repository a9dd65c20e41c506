package charset

import (
	"bytes"
	"errors"
	"io"
)

// ErrNUL is the error for a configuration file in which [Normalize] has left NUL bytes.
var ErrNUL = errors.New("found NUL bytes, as in UTF-16 without a byte order mark; save the file as UTF-8")

// Normalize returns a small configuration file, such as a token or PEM file, as UTF-8 with
// LF line endings. It decodes the file with [NewReader], converts CR and CRLF, and removes a final
// Ctrl-Z and the white space around each line. It also removes every byte order mark, because
// concatenated files have several. Line numbers are preserved.
func Normalize(file []byte) []byte {
	text, _ := io.ReadAll(NewReader(bytes.NewReader(file))) // Invalid UTF-16 becomes U+FFFD, not an error.
	text = bytes.ReplaceAll(text, []byte(Mark), nil)
	text = bytes.TrimSuffix(text, []byte("\x1a"))
	out := make([]byte, 0, len(text)+1)
	for chunk := range bytes.Lines(text) {
		for line := range bytes.SplitSeq(bytes.TrimRight(chunk, "\r\n"), []byte("\r")) {
			out = append(append(out, bytes.TrimSpace(line)...), '\n')
		}
	}
	return out
}
