package watch

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"iter"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
)

// encodePiece is how many bytes of a large value are encoded at a time. As a multiple of 3, it needs no padding in base64.
const encodePiece = 3 << 10

// encoding is the JSON of a change, which all watchers share. It omits a large string, whose JSON can be six
// times its size: each watcher encodes that in pieces as its client reads.
type encoding struct {
	once   sync.Once
	json   []byte
	err    error
	isText bool // of the large string
}

func (c *Change) isLargeString() bool {
	return len(c.Value) > clientmem.Small && collection.TypeOf(c.ContentType) == collection.String
}

// encodingBytes estimates the size of the shared encoding beside the key.
func (c *Change) encodingBytes() int {
	switch {
	case c.isLargeString():
		return 0
	case collection.TypeOf(c.ContentType) == collection.String:
		return len(c.Value) * 4 / 3
	}
	return 3 * len(c.Value)
}

// WriteJSON writes the Document on one line of ASCII, because some clients decode an event stream as Latin-1.
// It is safe for concurrent use.
func (c *Change) WriteJSON(w *bufio.Writer) error {
	e := &c.encoding
	e.once.Do(func() {
		e.json, e.err = json.Marshal(c.document(!c.omitted && !c.isLargeString()))
		e.isText = c.isLargeString() && jsonvalue.IsText(c.Value)
	})
	if e.err != nil {
		return e.err
	}
	if !c.isLargeString() {
		return writeASCII(w, e.json)
	}
	// A bufio.Writer keeps its first error, and returns it from all later writes.
	_ = writeASCII(w, e.json[:len(e.json)-len("}")])
	name := `,"value_b64":"`
	encode := base64.StdEncoding.AppendEncode
	pieces := slices.Chunk(c.Value, encodePiece)
	if e.isText {
		name = `,"value":"`
		encode = appendEscaped
		pieces = textPieces(c.Value)
	}
	_, _ = w.WriteString(name)
	var encoded []byte
	for piece := range pieces {
		encoded = encode(encoded[:0], piece)
		if err := writeASCII(w, encoded); err != nil {
			return err
		}
	}
	_, err := w.WriteString(`"}`)
	return err
}

// writeASCII escapes JSON as it writes it, because the result can be three times as large.
func writeASCII(w *bufio.Writer, doc []byte) error {
	for piece := range textPieces(doc) {
		if _, err := w.Write(charset.AppendASCII(w.AvailableBuffer(), piece)); err != nil {
			return err
		}
	}
	return nil
}

// textPieces divides UTF-8 between characters, into pieces of about encodePiece bytes.
func textPieces(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := text; len(rest) > 0; {
			end := min(encodePiece, len(rest))
			for end < len(rest) && !utf8.RuneStart(rest[end]) {
				end++
			}
			if !yield(rest[:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// appendEscaped appends text as in a JSON string, without the quotes.
func appendEscaped(dst, text []byte) []byte {
	start := len(dst)
	dst = jsonvalue.AppendText(dst, text)
	return slices.Delete(dst[:len(dst)-1], start, start+1)
}
