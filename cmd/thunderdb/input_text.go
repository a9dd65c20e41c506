package main

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/filekind"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// headSize is how much of a file is examined to find its format.
const headSize = 64 << 10

// inspect examines the start of an input that is not a snapshot. format is the value of --format. It
// rejects binary files. It converts CR line endings, and JSON that is not NDJSON records.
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
	in.looksLikeJSON = jsonfile.LooksLikeJSON(head)
	assumed := format == "" && in.format == client.Text
	mayBeJSON := assumed || in.selected.Key != nil
	isJSON := in.format == client.NDJSON || (mayBeJSON && in.looksLikeJSON)
	hasCR := ingest.HasCRLineEnds(head)
	in.isTableWithCR = hasCR && in.format == client.CSV && !isJSON
	if hasCR && !in.isTableWithCR {
		in.Reader = ingest.ConvertCR(bufio.NewReader(in.Reader))
	}
	switch {
	case in.format == client.NDJSON:
		return in.readJSON(cmp.Or(format, strings.TrimPrefix(filepath.Ext(base), ".")))
	case isJSON:
		return in.readJSON("")
	}
	if assumed {
		in.detectKind(base)
	}
	return nil
}

// readsDifferently matches a line that text and a table with tabs read in different ways. It has a quoted field, or
// a space but no tab, and is no comment.
var readsDifferently = regexp.MustCompile(`(?m)(^|\t)"|^[^#\s][^\t\n]* [^\t\n]*\n`)

// detectKind examines an input for which neither a flag nor its name gives a format. A table with tabs is read as such,
// unless it may also be text with other records.
func (in *input) detectKind(name string) {
	var read bytes.Buffer
	in.kind = filekind.Detect(ingest.NewLines(io.TeeReader(in.Reader, &read), nil, headSize), name)
	in.isAssumedText = in.kind != filekind.TSV || readsDifferently.Match(read.Bytes())
	in.Reader = io.MultiReader(&read, in.Reader)
	if !in.isAssumedText {
		in.format = client.CSV
	}
}

// checkText refuses other kinds of files if the format is only assumed to be text, and makes in stop at a line that
// may be misread.
func (in *input) checkText() error {
	switch {
	case !in.isAssumedText:
		return nil
	case in.kind == nil:
		in.Reader = ingest.CheckText(in.Reader)
		return nil
	}
	advice := in.kind.Advice
	if in.kind == filekind.TSV {
		advice = "if it has no header or title, and each line is a key and a value with literal quotes, use --format text; otherwise " + advice
	}
	if in.kind == filekind.CSV || in.kind == filekind.TSV {
		if _, err := ingest.NewTable(ingest.NewLines(in.Reader, nil, headSize), ingest.Layout{}, nil).Next(); ingest.IsDoubt(err) {
			advice += ". With --format csv, " + err.Error()
		}
	}
	return looksLike(in.name, in.kind.Name, advice)
}

// peek returns a copy of the start of in, without leading byte order marks.
func (in *input) peek() []byte {
	r := bufio.NewReaderSize(charset.Sticky(in.Reader), headSize)
	in.Reader = r
	enough := len(`{"key`) // a pipe may be slow to give more
	if in.size >= 0 {
		enough = headSize
	}
	_, _ = r.Peek(enough) // the next Read repeats any error
	head, _ := r.Peek(r.Buffered())
	return bytes.Clone(bytes.TrimLeft(head, charset.Mark))
}

func looksLike(name, kind, advice string) error {
	return usageError{fmt.Errorf("%s looks like %s; %s", name, kind, advice)}
}
