package main

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// headSize is how much of a file is examined to find its format.
const headSize = 64 << 10

var (
	// jsonStart matches an object, or an array of objects.
	jsonStart = regexp.MustCompile(`^\s*(\[\s*)?\{\s*"`)
	// recordLine matches a record of NDJSON after the first line.
	recordLine = regexp.MustCompile(`[^,\[\s]\s*\n\{ ?"key`)
)

// inspect examines the start of an input that is not a snapshot. format is the value of --format. It
// rejects binary files and, if the format is only assumed to be text, other kinds of files. It converts
// CR line endings, and JSON that is not NDJSON records.
func (in *input) inspect(name, format string) error {
	head := in.peek()
	line := head
	if end := bytes.IndexAny(head, "\r\n"); end >= 0 {
		line = head[:end]
	}
	if bytes.IndexByte(line, 0) >= 0 {
		return fmt.Errorf(`%s is not text; save it as UTF-8 ("CSV UTF-8" in a spreadsheet)`, name)
	}
	base, _ := splitCompression(name)
	if strings.HasSuffix(base, ".tsv") && bytes.IndexByte(line, '\t') >= 0 {
		in.delimiter = '\t'
	}
	assumed := format == "" && in.format == client.Text
	if ingest.HasCRLineEnds(head) {
		in.Reader = ingest.ConvertCR(bufio.NewReader(in.Reader))
	}
	looksLikeJSON := ingest.IsJSONDocument(head) || jsonStart.Match(head)
	switch {
	case in.fields.Key != "" && (in.format == client.NDJSON || looksLikeJSON):
		in.readList(head)
		return nil
	case in.format == client.NDJSON:
		return in.readJSON(name, cmp.Or(format, strings.TrimPrefix(filepath.Ext(base), ".")), head)
	case !assumed:
		return nil
	case looksLikeJSON:
		err := in.readJSON(name, "json", head)
		if _, needsKey := errors.AsType[*keyFieldError](err); needsKey {
			return usageError{fmt.Errorf("%s looks like JSON; pass --format text to import the lines as they are\n%w", name, err)}
		}
		if err != nil || in.converter != nil {
			return err
		}
		return looksLike(name, "JSON", "use --format ndjson")
	case ingest.IsTableHeader(string(line)):
		return looksLike(name, "CSV", "use --format csv")
	}
	var read bytes.Buffer
	kind, certain := ingest.NewLines(io.TeeReader(in.Reader, &read), nil, headSize).DetectKind(base)
	in.Reader = io.MultiReader(&read, in.Reader)
	if certain {
		return looksLike(name, kind.Name, kind.Advice)
	}
	if kind != nil {
		in.doubt = kind.Doubt()
	}
	return nil
}

// peek makes in read UTF-8 without leading byte order marks, and returns a copy of its start.
func (in *input) peek() []byte {
	r := bufio.NewReaderSize(charset.NewReader(in.Reader), headSize)
	in.Reader = r
	enough := len(`{"key`) // a pipe may be slow to give more
	if in.size >= 0 {
		enough = headSize
	}
	_, _ = r.Peek(enough) // the next Read repeats any error
	head, _ := r.Peek(r.Buffered())
	return bytes.Clone(bytes.TrimLeft(head, charset.Mark))
}

// readJSON makes in read its JSON as NDJSON records. format is the value of --format or the file's
// extension. head is the start of the input.
func (in *input) readJSON(name, format string, head []byte) error {
	var read bytes.Buffer
	unchanged := io.MultiReader(&read, in.Reader)
	dialect := ingest.Dialect(format)
	if !namesDialect(format) {
		var err error
		dialect, err = ingest.DetectDialect(ingest.TrimMarks(io.TeeReader(in.Reader, &read)))
		// In NDJSON, any other object is a faulty record, which does not stop the import.
		inLines := format != "json" || recordLine.Match(head)
		if err != nil && !inLines {
			return fmt.Errorf("read %s as JSON: %w", name, err)
		}
		if dialect == ingest.Object && inLines {
			dialect = ingest.Records
		}
	}
	in.Reader = unchanged
	if dialect == ingest.Records || format == string(ingest.Object) {
		if err := in.checkForList(name, dialect); err != nil {
			return err
		}
	}
	switch {
	case dialect != ingest.Records:
		in.converter = ingest.Convert(ingest.TrimMarks(in.Reader), dialect)
		in.Reader = in.converter
		in.format = client.NDJSON
		in.unit = "record"
	case ingest.IsJSONDocument(head):
		in.Reader = ingest.FlattenJSON(ingest.TrimMarks(in.Reader))
		in.unit = "record"
	}
	return nil
}

// namesDialect reports whether a value of --format is JSON that does not consist of records.
func namesDialect(format string) bool {
	dialect := ingest.Dialect(format)
	return dialect == ingest.Object || dialect == ingest.Consul || dialect == ingest.Etcd
}

func looksLike(name, kind, advice string) error {
	return usageError{fmt.Errorf("%s looks like %s; %s, or pass --format text to import the lines as they are", name, kind, advice)}
}
