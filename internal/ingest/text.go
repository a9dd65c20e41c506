package ingest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// In the text format, the first space or tab of a line ends the key. A line with a space before its first tab
// is ambiguous: the key may contain a space, or the value a tab. The first such line settles how all are read:
//
//   - The tab ends the key if it clearly does on another line, and no line is separated by a space alone.
//     The earlier lines and a sample of the following ones count.
//   - Otherwise the space ends the key, with a warning.

// separator is what may end the key of a line.
type separator int

const (
	noSeparator separator = iota
	spaceSeparator
	tabSeparator
	eitherSeparator
)

const tableAdvice = "if the input is a tab-separated table, import it as one: name it .tsv, pass --format csv --delimiter tab, or send it as text/csv"

var errNoSeparator = BadLine(errors.New("no space or tab between key and value"))

// Text reads lines of a key and a value.
type Text struct {
	lines  *Lines
	warn   func(string)
	warned []string // Each doubt is reported once.
	seen   [eitherSeparator + 1]bool
	chosen separator // It applies to ambiguous lines, and is noSeparator before the first.
}

// NewText returns a reader of the text format. It calls warn, unless that is nil, once for each way in
// which it may have misread a line.
func NewText(lines *Lines, warn func(string)) *Text { return &Text{lines: lines, warn: warn} }

// Next returns the next record, whose bytes are valid until the next call. The error is a BadLine, io.EOF at
// the end, or that of the input.
func (t *Text) Next() (Row, error) {
	line, err := t.lines.Line()
	for err == nil && Blank(line) {
		line, err = t.lines.Line()
	}
	row := Row{Line: t.lines.Number()}
	if err != nil {
		return row, err
	}
	if err := checkLine(line); err != nil {
		return row, err
	}
	found, space, tab := findSeparator(line)
	if found == noSeparator {
		return row, errNoSeparator
	}
	t.seen[found] = true
	if found == eitherSeparator && t.chosen == noSeparator {
		line = bytes.Clone(line) // Reading ahead moves the buffer.
		t.chosen = t.choose()
	}
	end := space
	if found == tabSeparator || found == eitherSeparator && t.chosen == tabSeparator {
		end = tab
	}
	row.Key = line[:end]
	row.Value = line[end+1:]
	if doubt := t.doubt(found, row); doubt != "" && t.warn != nil && !slices.Contains(t.warned, doubt) {
		t.warn(fmt.Sprintf("the line %.60q %s, and is read with the key %.60q; %s", line, doubt, row.Key, tableAdvice))
		t.warned = append(t.warned, doubt)
	}
	return row, nil
}

// findSeparator classifies a line, and returns the positions of its first space and its first tab.
func findSeparator(line []byte) (found separator, space, tab int) {
	space = bytes.IndexByte(line, ' ')
	tab = bytes.IndexByte(line, '\t')
	switch {
	case space < 0 && tab < 0:
		found = noSeparator
	case tab < 0, space == 0: // An indented line has an empty key.
		found = spaceSeparator
	case space < 0, tab < space:
		found = tabSeparator
	default:
		found = eitherSeparator
	}
	return found, space, tab
}

// choose returns the separator of ambiguous lines. It consumes no line, and leaves read errors for Next.
func (t *Text) choose() separator {
	t.lines.hold()
	defer t.lines.rewind(t.lines.number)
	for rows := 0; !t.seen[spaceSeparator] && t.lines.held < SampleBytes; rows++ {
		if rows >= SampleRows && t.seen[tabSeparator] {
			break
		}
		line, ends, err := t.lines.piece()
		if err != nil || !ends {
			break
		}
		if found, _, _ := findSeparator(line); !Blank(line) {
			t.seen[found] = true
		}
	}
	if t.seen[tabSeparator] && !t.seen[spaceSeparator] {
		return tabSeparator
	}
	return spaceSeparator
}

// doubt says why a line may have been misread, or returns "".
func (t *Text) doubt(found separator, row Row) string {
	key := row.Key
	isQuoted := len(key) > 1 && key[0] == '"' && key[len(key)-1] == '"'
	switch {
	case found == eitherSeparator && t.chosen == spaceSeparator:
		return "has a space before its first tab"
	case found == spaceSeparator && t.chosen == tabSeparator && len(key) > 0:
		return "has no tab, although earlier lines were split at theirs"
	case found != spaceSeparator && isQuoted:
		return "has quotes that a spreadsheet may have added"
	case found != spaceSeparator && bytes.IndexByte(row.Value, '\t') >= 0:
		return "has a second tab, which becomes part of the value"
	case found == eitherSeparator && row.Line == 1 && len(row.Value) == 0:
		return "may be a title"
	}
	return ""
}
