package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/filekind"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// input reads the decompressed content of a file, or of standard input, for import.
type input struct {
	io.Reader
	name   string // for messages
	format client.Format
	size   int64        // the file's size before decompression, or -1 if unknown
	read   atomic.Int64 // the bytes read so far, before decompression
	file   io.Closer    // nil for standard input

	looksLikeJSON bool           // the content starts like JSON, whatever the format
	isAssumedText bool           // neither a flag nor the file has named a format
	kind          *filekind.Kind // what that text seems to be instead, or nil
	isTableWithCR bool           // its CR line endings are not converted, because quoted fields keep theirs

	delimiter byte   // implied by the file name; 0 to detect it
	unit      string // what positions in error reports count: "line" or "record"

	converter *jsonfile.Converter // nil unless the file is a plain object, or JSON of another store
	selected  jsonSelection
	shape     *jsonfile.Shape   // nil unless the input is JSON
	selection *ingest.Selection // nil unless the flags select the key
}

// consent is what the flags of import say about doubts. serve --data has the zero value.
type consent struct {
	jsonfile.Consent
	format string // the value of --format
}

// refuseDoubts makes the input fail where it may be misread or lose data, unless the user has consented. It returns an
// error if the start of the input already shows that. It must be called before the first Read.
func (in *input) refuseDoubts(c consent) error {
	if err := in.checkText(); err != nil {
		return err
	}
	if err := in.checkShape(c); err != nil {
		return fmt.Errorf("nothing was stored: %w", err)
	}
	if in.converter != nil {
		in.converter.RefuseDoubts(c.Consent)
	}
	return in.checkStart()
}

// openInput opens the named file, or stdin if name is "-". format is the value of --format. If it is empty, the
// format is detected from the file's name and content. selected applies if the input is or looks like JSON.
func openInput(name, format string, selected jsonSelection, stdin io.Reader) (*input, error) {
	in := &input{size: -1, unit: "line", selected: selected}
	raw := stdin
	if rest, isFile := restOfFile(stdin); isFile && name == "-" {
		raw = rest
		in.size = rest.Size()
	}
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		in.file = f
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			in.size = info.Size()
		} else if err == nil && info.IsDir() {
			entries, _ := f.Readdirnames(0) // they only improve the message
			return nil, errors.Join(directoryError(name, entries), f.Close())
		}
		raw = f
	}
	return in.open(name, format, raw)
}

// restOfFile returns what is left of standard input if that is a regular file, in a form that can be read repeatedly.
func restOfFile(stdin io.Reader) (rest *io.SectionReader, isFile bool) {
	f, ok := stdin.(*os.File)
	if !ok {
		return nil, false
	}
	info, statErr := f.Stat()
	offset, seekErr := f.Seek(0, io.SeekCurrent)
	if statErr != nil || seekErr != nil || !info.Mode().IsRegular() || info.Size() <= offset {
		return nil, false
	}
	return io.NewSectionReader(f, offset, info.Size()-offset), true
}

// open is the rest of openInput, once raw reads the content of the named file.
func (in *input) open(name, format string, raw io.Reader) (*input, error) {
	base, compression := splitCompression(name)
	in.format = formatOf(base, format)
	if name == "-" {
		name = "standard input"
	}
	in.name = name
	if err := in.decompress(raw, compression); err != nil {
		return nil, errors.Join(fmt.Errorf("decompress %s: %w", name, err), in.Close())
	}
	r := bufio.NewReader(charset.Sticky(in.Reader))
	in.Reader = r
	isRDB, err := sniff(r, name)
	head, _ := r.Peek(r.Buffered())
	if bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")) {
		in.Reader = charset.NewReader(r) // A UTF-8 file keeps its mark, which is part of the checksum of --data.
	}
	switch {
	case err != nil && format != "text":
	case isRDB && format != "" && format != "rdb":
		err = usageError{fmt.Errorf("%s is a Redis RDB file, to which --format %s and the CSV flags do not apply", name, format)}
	case isRDB, in.format == formatRDB:
		in.format = formatRDB
	default:
		err = in.inspect(name, format)
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// heldBytes is how much of a file's records is checked before any is stored. As NDJSON, a table grows several times.
const heldBytes = 1 << 20

// checkStart reads the first records ahead, and returns any doubt about them, so that nothing is stored. It does not wait
// for more lines of a pipe, which may be a slow stream.
func (in *input) checkStart() error {
	least := 1
	switch {
	case in.size >= 0:
		least = heldBytes
	case in.unit == "record":
		least = headSize
	}
	head := make([]byte, max(least, headSize))
	rest := charset.Sticky(in.Reader)
	n := 0
	var err error
	for n < least && err == nil {
		var more int
		more, err = rest.Read(head[n:])
		n += more
	}
	if ingest.IsDoubt(err) {
		return fmt.Errorf("nothing was stored: %w", err)
	}
	in.Reader = io.MultiReader(bytes.NewReader(head[:n]), rest)
	return nil
}

// decompress sets in.Reader to the decompressed content of raw, and counts the raw bytes in in.read.
// compression is ".gz", ".zst", or "" to detect it from the first bytes.
func (in *input) decompress(raw io.Reader, compression string) error {
	counted := bufio.NewReaderSize(charset.Sticky(&countingReader{r: raw, n: &in.read}), 256<<10)
	if compression == "" {
		compression = detectCompression(counted)
	}
	switch compression {
	case ".gz":
		z, err := gzip.NewReader(counted)
		if err != nil {
			return err
		}
		in.Reader = z
	case ".zst":
		if _, err := counted.Peek(1); errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF // the decoder would take it for an empty stream
		}
		// With a concurrency of 1, the decoder starts no goroutines, and need not be closed.
		z, err := zstd.NewReader(counted, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		in.Reader = z
	default:
		in.Reader = counted
	}
	return in.unwrapSnapshot()
}

// unwrapSnapshot makes in read the RDB file inside a compressed Valkey snapshot, if it is one.
func (in *input) unwrapSnapshot() (err error) {
	r := bufio.NewReader(charset.Sticky(in.Reader))
	in.Reader = r
	head, _ := r.Peek(rdb.CompressedSniffSize) // the next Read repeats any error
	if rdb.IsCompressed(head) {
		in.Reader, err = rdb.Decompress(r)
		in.format = formatRDB
	}
	return err
}

// detectCompression returns ".gz" or ".zst" if r starts with that format's magic number, and "" otherwise.
func detectCompression(r *bufio.Reader) string {
	begin, _ := r.Peek(4) // The next Read repeats any error.
	switch {
	case bytes.HasPrefix(begin, []byte("\x1f\x8b")):
		return ".gz"
	case string(begin) == "\x28\xb5\x2f\xfd":
		return ".zst"
	}
	return ""
}

// Close closes the file. It does not close the decompressor, because a failed import may still be reading from
// it.
func (in *input) Close() error {
	if in.file == nil {
		return nil
	}
	return in.file.Close()
}

// splitCompression converts name to lower case, and splits off a ".gz" or ".zst" extension if it has one.
func splitCompression(name string) (base, compression string) {
	name = strings.ToLower(name)
	for _, end := range []string{".gz", ".zst"} {
		if base, ok := strings.CutSuffix(name, end); ok {
			return base, end
		}
	}
	return name, ""
}

// formatOf returns the format that word, the value of --format, selects. If word is empty, the extension of
// name decides. The default is text.
func formatOf(name, word string) client.Format {
	if word == "" {
		word = strings.TrimPrefix(filepath.Ext(name), ".")
	}
	switch word {
	case "csv", "tsv":
		return client.CSV
	case "ndjson", "jsonl", "json", string(jsonfile.Object), string(jsonfile.Consul), string(jsonfile.Etcd):
		return client.NDJSON
	case "rdb":
		return formatRDB
	}
	return client.Text
}

// countingReader adds the number of bytes that it reads to n.
type countingReader struct {
	r io.Reader
	n *atomic.Int64
}

// Read implements io.Reader.
func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n.Add(int64(n))
	return n, err
}
