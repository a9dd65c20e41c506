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
	"github.com/thunderdb/thunderdb/internal/base/ingest"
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
}

// openInput opens the file called name, or stdin where it is "-". Format is
// text, csv, ndjson or rdb, or "" for what the name says.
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
	if err := in.unpack(raw, packing); err != nil {
		return nil, errors.Join(fmt.Errorf("decompress %s: %w", name, err), in.Close())
	}
	r := bufio.NewReader(in.Reader)
	in.Reader = r
	isRDB, err := sniff(r, name)
	switch {
	case err != nil && format != "text":
	case isRDB && format != "" && format != "rdb":
		err = usageError{fmt.Errorf("%s is a Redis RDB file, to which --format %s and the CSV flags do not apply", name, format)}
	case isRDB, in.format == formatRDB:
		in.format = formatRDB
	default:
		err = in.check(name, format == "" && in.format == client.Text)
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// check inspects the start of the input. It rejects binary files and, if the format was only
// guessed, text that looks like another format. It converts CR line endings and indented JSON.
func (in *input) check(name string, guessed bool) error {
	r := bufio.NewReaderSize(charset.NewReader(in.Reader), 64<<10)
	in.Reader = r
	enough := len(`{"key`) // a pipe may be slow to give more
	if in.size >= 0 {
		enough = r.Size()
	}
	_, _ = r.Peek(enough) // the next Read returns any error again
	head, _ := r.Peek(r.Buffered())
	head = bytes.TrimLeft(head, charset.Mark)
	line := head
	if end := bytes.IndexAny(head, "\r\n"); end >= 0 {
		line = head[:end]
	}
	if bytes.IndexByte(line, 0) >= 0 {
		return fmt.Errorf(`%s is not text; save it as UTF-8 ("CSV UTF-8" in a spreadsheet)`, name)
	}
	format, looks := formatBy(string(line))
	document := ingest.IsJSONDocument(head)
	if document {
		format, looks = "ndjson", "JSON"
	}
	switch {
	case guessed && format != "":
		return usageError{fmt.Errorf("%s looks like %s; use --format %s, or --format text to import the lines as they are", name, looks, format)}
	case guessed && inlineCommands.Match(head):
		return usageError{fmt.Errorf("%s looks like Redis commands; pipe it to redis-cli, or use --format text to import the lines as they are", name)}
	case document && in.format == client.NDJSON:
		_, _ = r.Discard(r.Buffered() - len(head)) // byte order marks, which are buffered
		in.Reader, in.unit = ingest.FlattenJSON(r), "record"
	case ingest.HasCRLineEnds(head):
		in.Reader = ingest.ConvertCR(r)
	}
	if base, _ := splitPacking(name); strings.HasSuffix(base, ".tsv") && bytes.IndexByte(line, '\t') >= 0 {
		in.delimiter = '\t'
	}
	return nil
}

// formatBy returns the format of a file that begins with line, and its name for messages; "" where
// that is not certain.
func formatBy(line string) (format, name string) {
	line = strings.ToLower(strings.TrimPrefix(line, charset.Mark))
	line = strings.Join(strings.Fields(strings.ReplaceAll(line, "\t", ";")), "")
	if strings.HasPrefix(line, `{"`) {
		return "ndjson", "JSON"
	}
	switch strings.ReplaceAll(line, `"`, "") {
	case "key,value", "key;value", "value,key", "value;key", "sep=,", "sep=;":
		return "csv", "CSV"
	}
	return "", ""
}

// unpack makes in read what raw packs, and count what it reads of raw. Where the name does
// not say how it is packed, its first bytes do.
func (in *input) unpack(raw io.Reader, packing string) error {
	counted := bufio.NewReaderSize(&countingReader{r: raw, n: &in.read}, 256<<10)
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
		// With one decoder it starts no goroutines, and need not be closed.
		z, err := zstd.NewReader(counted, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		in.Reader = z
	default:
		in.Reader = counted
	}
	return nil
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
	case "ndjson", "jsonl", "json":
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
