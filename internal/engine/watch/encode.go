package watch

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/clientmem"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/data/jsonvalue"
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

// WriteJSON writes the Document on one line. It is safe for concurrent use.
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
		_, err := w.Write(e.json)
		return err
	}
	name, encode := `,"value_b64":"`, base64.StdEncoding.AppendEncode
	if e.isText {
		name, encode = `,"value":"`, appendEscaped
	}
	// A bufio.Writer keeps its first error, and returns it from all later writes.
	_, _ = w.Write(e.json[:len(e.json)-len("}")])
	_, _ = w.WriteString(name)
	var encoded []byte
	for piece := range slices.Chunk(c.Value, encodePiece) {
		encoded = encode(encoded[:0], piece)
		if _, err := w.Write(encoded); err != nil {
			return err
		}
	}
	_, err := w.WriteString(`"}`)
	return err
}

// appendEscaped appends text as in a JSON string, without the quotes. The text may end within a character.
func appendEscaped(dst, text []byte) []byte {
	start := len(dst)
	dst = jsonvalue.AppendText(dst, text)
	return slices.Delete(dst[:len(dst)-1], start, start+1)
}
