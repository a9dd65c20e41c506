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
)

// input is what import reads: the records of a file, unpacked.
type input struct {
	io.Reader
	format client.Format
	size   int64        // bytes of the file as it is packed; -1 where unknown
	read   atomic.Int64 // bytes of it read so far
	file   io.Closer    // nil for standard input

	delimiter byte   // implied by the file name; 0 to detect it
	unit      string // what positions in error reports count: "line" or "record"

	converter *ingest.Converter // nil unless the file is JSON of another store
	doubt     string            // says that text may be another kind of file; or ""
}

// warnings describes what may have been misread or was dropped, once the input has been read.
func (in *input) warnings() []string {
	switch {
	case in.converter != nil:
		return in.converter.Warnings()
	case in.doubt != "":
		return []string{in.doubt}
	}
	return nil
}

// openInput opens the file called name, or stdin where it is "-". Format is
// a value of --format, or "" for what the name and the content say.
func openInput(name, format string, stdin io.Reader) (*input, error) {
	in := &input{size: -1, unit: "line"}
	raw := stdin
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
	base, packing := splitPacking(name)
	in.format = formatOf(base, format)
	if name == "-" {
		name = "standard input"
	}
	if err := in.unpack(raw, packing); err != nil {
		return nil, errors.Join(fmt.Errorf("decompress %s: %w", name, err), in.Close())
	}
	r := bufio.NewReader(charset.Sticky(in.Reader))
	in.Reader = r
	isRDB, err := sniff(r, name)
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

// unpack makes in read what raw packs, and count what it reads of raw. Where the name does
// not say how it is packed, its first bytes do.
func (in *input) unpack(raw io.Reader, packing string) error {
	counted := bufio.NewReaderSize(charset.Sticky(&countingReader{r: raw, n: &in.read}), 256<<10)
	if packing == "" {
		packing = packingBy(counted)
	}
	switch packing {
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
		// With one decoder it starts no goroutines, and need not be closed.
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

// packingBy returns how what r gives is packed, "" where it is not.
func packingBy(r *bufio.Reader) string {
	begin, _ := r.Peek(4) // an error is met again by who reads on
	switch {
	case bytes.HasPrefix(begin, []byte("\x1f\x8b")):
		return ".gz"
	case string(begin) == "\x28\xb5\x2f\xfd":
		return ".zst"
	}
	return ""
}

// Close closes the file, and leaves alone what unpacks it: an import that
// failed may still be reading.
func (in *input) Close() error {
	if in.file == nil {
		return nil
	}
	return in.file.Close()
}

// splitPacking splits off the end of name, in lower case, that says how it is packed.
func splitPacking(name string) (base, packing string) {
	name = strings.ToLower(name)
	for _, end := range []string{".gz", ".zst"} {
		if base, ok := strings.CutSuffix(name, end); ok {
			return base, end
		}
	}
	return name, ""
}

// formatOf returns the format called word, or where that is "" the one of a
// file called name.
func formatOf(name, word string) client.Format {
	if word == "" {
		word = strings.TrimPrefix(filepath.Ext(name), ".")
	}
	switch word {
	case "csv", "tsv":
		return client.CSV
	case "ndjson", "jsonl", "json", string(ingest.Object), string(ingest.Consul), string(ingest.Etcd):
		return client.NDJSON
	case "rdb":
		return formatRDB
	}
	return client.Text
}

// countingReader adds what it reads to n.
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
