package ingest

import (
	"bytes"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"
)

// This file reads the first rows of a table ahead, and finds its line ending and delimiter.

// Delimiters are those that are detected, in order of preference.
const Delimiters = ",\t;|"

// sampleRow is a row near the start of a table.
type sampleRow struct {
	row
	err     error // a BadLine, or nil
	isApart bool  // an empty row precedes it
}

// rowsAhead yields the rows within the next SampleBytes, as they are with a delimiter, and consumes none. It stops at
// a joined file, and leaves read errors for the next read to report. A row's text may be truncated.
func (t *Table) rowsAhead(delimiter byte) iter.Seq[sampleRow] {
	return func(yield func(sampleRow) bool) {
		start := t.lines.hold()
		defer t.lines.rewind(start)
		s := scanner{lines: t.lines, delimiter: delimiter, literalQuotes: t.literalQuotes, kept: SampleBytes}
		for {
			s.row = row{} // The caller may keep the previous one.
			err := s.scan()
			isFatal := err != nil && !IsBadLine(err)
			if isFatal || errors.Is(err, ErrLongLine) {
				return
			}
			if !yield(sampleRow{row: s.row, err: err}) || t.lines.held-start.held >= SampleBytes || t.lines.atMark() {
				return
			}
		}
	}
}

// sample returns the next rows that are not empty, up to the one for which isLast holds, or most of them. Comments do not count.
func (t *Table) sample(delimiter byte, most int, isLast func(*row) bool) (rows []sampleRow) {
	isApart := false
	for r := range t.rowsAhead(delimiter) {
		if r.filled == 0 && r.err == nil {
			isApart = true
			continue
		}
		r.isApart = isApart
		isApart = false
		rows = append(rows, r)
		if !r.isComment {
			most--
		}
		if most == 0 || isLast(&r.row) {
			break
		}
	}
	return rows
}

// candidates returns the delimiters that the table may have.
func (t *Table) candidates() []byte {
	if t.layout.Delimiter != 0 {
		return []byte{t.layout.Delimiter}
	}
	return []byte(Delimiters)
}

// detectLineEnds makes a CR end a line unless the first rows end in LF. Excel's "CSV (Macintosh)" has such lines.
func (t *Table) detectLineEnds() {
	t.lines.endAtCR = true
	t.lines.endAtCR = slices.ContainsFunc(t.candidates(), func(delimiter byte) bool {
		rows := 0
		for r := range t.rowsAhead(delimiter) {
			if r.endsInLF {
				return false
			}
			rows++
			if rows == SampleRows {
				break
			}
		}
		return rows > 0
	})
}

// detectPadding looks for a space after every delimiter of the first records, and for columns that are aligned by spaces.
// Any other space is data, unless the header or the layout says otherwise.
func (t *Table) detectPadding() error {
	if t.trimSpaces || t.layout.KeepSpaces {
		return nil
	}
	rows := t.sample(t.delimiter, SampleRows, func(r *row) bool { return r.hasUnspaced && !t.isAligned(r) })
	rows = slices.DeleteFunc(rows, func(r sampleRow) bool { return r.isRemark() || (!r.hasSpaced && !r.hasUnspaced) })
	t.trimSpaces = isSpaced(rows) && t.header.line == 0 && len(rows) > 1 && t.delimiter != '\t'
	isAligned := len(rows) > 1 && t.isAligned(&rows[0].row) && t.isAligned(&rows[1].row)
	if t.trimSpaces || (!isSpaced(rows) && !isAligned) {
		return nil
	}
	return Doubtf("the rows from line %d have a space around their fields; import with %v to ignore such spaces, or with %v if they are data",
		rows[0].line, Layout{Delimiter: t.delimiter, TrimSpaces: true}, Layout{Delimiter: t.delimiter, KeepSpaces: true})
}

// isAligned reports whether a row without quotes has spaces around its key, or before its value.
func (t *Table) isAligned(r *row) bool {
	key := r.field(t.columns.key)
	return !r.hasQuotes && (len(bytes.Trim(key, " ")) < len(key) || bytes.HasPrefix(r.field(max(0, t.columns.value)), []byte(" ")))
}

// readDeclaration consumes and applies a line such as sep=; which spreadsheets put above a table.
func (t *Table) readDeclaration() (found bool) {
	start := t.lines.Number()
	for line := range t.lines.Ahead() {
		if Blank([]byte(line)) {
			continue
		}
		declared, ok := strings.CutPrefix(strings.ToLower(strings.Trim(strings.ReplaceAll(line, " ", ""), `"`)), "sep=")
		found = ok && len(declared) == 1 && strings.Contains(Delimiters, declared)
		if found {
			t.delimiter = declared[0]
			start = t.lines.Number()
		}
		break
	}
	t.skipThrough(start)
	return found
}

// skipThrough consumes the input through a line. It leaves read errors for the next read to report.
func (t *Table) skipThrough(line int64) {
	for t.lines.number < line {
		if _, err := t.lines.Line(); err != nil && !IsBadLine(err) {
			return
		}
	}
}

// reading is the sample as it is with one delimiter.
type reading struct {
	delimiter byte
	rows      []sampleRow
}

// chooseDelimiter returns the only reading that fits the first rows. If none does, it is the one that splits the most rows.
func (t *Table) chooseDelimiter(candidates []byte) (reading, error) {
	var best []reading
	bestScore := 0
	for _, delimiter := range candidates {
		r := reading{delimiter, t.sample(delimiter, SampleRows, func(*row) bool { return false })}
		switch score := r.score(t.layout.declaresHeader() || t.template != nil); {
		case score > bestScore, best == nil:
			best = []reading{r}
			bestScore = score
		case score == bestScore && score > 0:
			best = append(best, r)
		}
	}
	if plain := slices.DeleteFunc(slices.Clone(best), reading.hasForeignQuote); len(plain) > 0 {
		best = plain
	}
	if tab := slices.IndexFunc(best, reading.isLedByTabs); tab >= 0 {
		return best[tab], nil
	}
	if len(best) == 1 {
		return best[0], nil
	}
	args := []any{best[0].rows[0].line}
	for _, r := range best {
		args = append(args, Layout{Delimiter: r.delimiter, TrimSpaces: isSpaced(r.rows)})
	}
	return reading{}, Doubtf("the rows from line %d fit several delimiters; import with %v"+strings.Repeat(" or %v", len(best)-1), args...)
}

// score is the number of rows that the delimiter splits, or math.MaxInt if they form a table. Titles may precede it unless
// there is a header, which would then be among them.
func (r reading) score(hasHeader bool) int {
	rows := slices.DeleteFunc(slices.Clone(r.rows), func(r sampleRow) bool { return r.isComment })
	if len(rows) == 0 {
		rows = r.rows
	}
	isSplit := func(r sampleRow) bool { return r.err == nil && r.columns > 1 }
	first := slices.IndexFunc(rows, isSplit)
	if first < 0 {
		return 0
	}
	split := 0
	fitting := 0
	for _, row := range rows[first:] {
		if !isSplit(row) {
			continue
		}
		split++
		if row.columns == rows[first].columns || max(row.filled, rows[first].filled) <= 2 {
			fitting++
		}
	}
	mayBeTitles := first == 0 || (!hasHeader && first < fitting)
	if fitting == len(rows)-first && mayBeTitles {
		return math.MaxInt
	}
	return split
}

func (r reading) hasForeignQuote() bool {
	return r.delimiter != '\t' && slices.ContainsFunc(r.rows, func(r sampleRow) bool { return r.hasForeignQuote })
}

// isLedByTabs reports whether a tab comes before any other delimiter in each row. Keys hardly ever contain tabs.
func (r reading) isLedByTabs() bool {
	return r.delimiter == '\t' && !slices.ContainsFunc(r.rows, func(r sampleRow) bool { return bytes.ContainsAny(r.field(0), Delimiters) })
}

// isSpaced reports whether a space follows each delimiter in the rows.
func isSpaced(rows []sampleRow) bool {
	return slices.ContainsFunc(rows, func(r sampleRow) bool { return r.hasSpaced }) &&
		!slices.ContainsFunc(rows, func(r sampleRow) bool { return r.hasUnspaced })
}
