package ingest

import (
	"bytes"
	"errors"
)

// In the text format, the first space or tab of a line ends the key. A line with a space before its first tab
// is ambiguous: the key may contain a space, or the value a tab. The first such line settles how all are read:
//
//   - The tab ends the key if it clearly does on another line, and no line is separated by a space alone.
//     The earlier lines and a sample of the following ones count.
//   - Otherwise the space ends the key. That is a doubt, unless many earlier lines had only a space.

// separator is what may end the key of a line.
type separator int

const (
	noSeparator separator = iota
	spaceSeparator
	tabSeparator
	eitherSeparator
)

var errNoSeparator = BadLine(errors.New("no space or tab between key and value"))

// Text reads lines of a key and a value.
type Text struct {
	lines     *Lines
	verbatim  bool
	isChecked bool // the first lines were checked for doubts
	seen      [eitherSeparator + 1]int
	chosen    separator // It applies to ambiguous lines, and is noSeparator before the first.
}

// NewText returns a reader of the text format. Unless verbatim is set, it stops with a doubt at a line that it may misread.
func NewText(lines *Lines, verbatim bool) *Text { return &Text{lines: lines, verbatim: verbatim} }

// Next returns the next record, whose bytes are valid until the next call. The error is a BadLine, a doubt, io.EOF at
// the end, or that of the input. A doubt about the lines that arrive first comes before the first record.
func (t *Text) Next() (Row, error) {
	if !t.verbatim && !t.isChecked {
		t.isChecked = true
		t.lines.PeekFirst() // waits for the first lines
		probe := *t
		var last Row
		err := t.lines.firstDoubt(func() (err error) {
			last, err = probe.readLine()
			return err
		})
		if err != nil {
			return Row{Line: last.Line}, err
		}
	}
	for {
		if row, err := t.readLine(); !errors.Is(err, errNoRecord) {
			return row, err
		}
	}
}

func (t *Text) readLine() (Row, error) {
	line, err := t.lines.Line()
	if err != nil {
		return Row{Line: t.lines.Number()}, err
	}
	return t.split(line)
}

// split returns the record in the line that was read last.
func (t *Text) split(line []byte) (Row, error) {
	row := Row{Line: t.lines.Number()}
	if Blank(line) {
		return row, errNoRecord
	}
	if err := checkLine(line); err != nil {
		return row, err
	}
	found, space, tab := findSeparator(line)
	if found == noSeparator {
		return row, errNoSeparator
	}
	t.seen[found]++
	if found == eitherSeparator && t.chosen == noSeparator {
		line = bytes.Clone(line) // Reading ahead moves the buffer.
		t.chosen = t.choose()
	}
	end := space
	if found == tabSeparator || (found == eitherSeparator && t.chosen == tabSeparator) {
		end = tab
	}
	row.Key = line[:end]
	row.Value = line[end+1:]
	if t.verbatim {
		return row, nil
	}
	if doubt := t.doubt(found, row); doubt != "" {
		return row, Doubtf("line %d (%.60q) %s; import with --format csv --delimiter tab if the input is a table, or with "+
			"--format text to read the line with the key %.60q", row.Line, line, doubt, row.Key)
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
	seen := t.seen
	rows := 0
	if seen[spaceSeparator] > 0 {
		return spaceSeparator
	}
	for line, ends := range t.lines.Ahead() {
		if found, _, _ := findSeparator([]byte(line)); ends && !Blank([]byte(line)) {
			seen[found]++
		}
		rows++
		hasFullSampleWithTabs := rows >= SampleRows && seen[tabSeparator] > 0
		if seen[spaceSeparator] > 0 || hasFullSampleWithTabs {
			break
		}
	}
	if seen[tabSeparator] > 0 && seen[spaceSeparator] == 0 {
		return tabSeparator
	}
	return spaceSeparator
}

// doubt says why a line may have been misread, or returns "".
func (t *Text) doubt(found separator, row Row) string {
	key := row.Key
	isQuoted := len(key) > 1 && key[0] == '"' && key[len(key)-1] == '"'
	hasOnlySpaces := t.seen[tabSeparator] == 0 && t.seen[spaceSeparator] >= max(SampleRows, t.seen[eitherSeparator])
	switch {
	case found == eitherSeparator && t.chosen == spaceSeparator && hasOnlySpaces:
		return ""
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
