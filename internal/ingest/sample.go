package ingest

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

const (
	// SampleRows and SampleBytes limit how far a Table reads ahead to detect its layout.
	SampleRows  = 20
	SampleBytes = 64 << 10

	Delimiters = ",\t;|" // in order of preference
)

// sampleRow is the first line of a non-empty row near the start of a table.
type sampleRow struct {
	line  int64
	text  string
	cells []string
	apart bool // an empty row precedes it
}

// sample returns the first rows without consuming them. It stops at a header with the expected
// column names, and then reports named. Read errors are left for Next to report.
func (p *Table) sample(rule quoteRule) (rows []sampleRow, named bool) {
	if err := p.skipTo(int64(p.layout.HeaderLine)); err != nil {
		return nil, false
	}
	p.lines.hold()
	defer p.lines.rewind(p.lines.number)
	quoted := false // the last line ended inside quotes
	apart := false  // an empty row follows the last one
	for len(rows) < SampleRows && p.lines.held < SampleBytes {
		piece, ends, err := p.lines.piece()
		nextFile := len(rows) > 0 && bytes.HasPrefix(piece, []byte(charset.Mark))
		if err != nil || !ends || nextFile {
			break
		}
		text := sampleText(piece)
		continued := quoted
		quoted = !p.dialect.LiteralQuotes && p.endsInQuotes(text, quoted, rule)
		if delimiter, ok := declaredDelimiter(text); ok && len(rows) == 0 {
			p.separator = delimiter
			p.knownSeparator = true
			p.skip = p.lines.number
			continue
		}
		if continued || strings.Trim(text, Delimiters+"\" \x1a") == "" {
			apart = !continued
			continue
		}
		rows = append(rows, sampleRow{line: p.lines.number, text: text, apart: apart})
		apart = false
		candidates := Delimiters
		if p.knownSeparator {
			candidates = string(p.separator)
		}
		if delimiter, ok := p.namedHeader(text, candidates); ok {
			p.separator = delimiter
			p.knownSeparator = true
			return rows, true
		}
	}
	return rows, false
}

// quoteRule says which quotes open a field for the sample, which does not know the delimiter.
type quoteRule int

const (
	// anyQuote is wrong for a quote inside an unquoted field. But earlier releases accept those in titles, headers and TSV,
	// and such files must keep their layout.
	anyQuote quoteRule = iota
	// quoteAtFieldStart requires one of the delimiters before the quote, unless the line has a tab.
	quoteAtFieldStart
)

// endsInQuotes reports whether a line ends inside a quoted field. quoted says that it starts inside one.
func (p *Table) endsInQuotes(text string, quoted bool, rule quoteRule) bool {
	anyQuoteCounts := rule == anyQuote || strings.Contains(text, "\t")
	mayOpen := true // at the start of a field, or after a closing quote
	for _, c := range []byte(text) {
		if c == '"' && (quoted || mayOpen || anyQuoteCounts) {
			quoted = !quoted
			mayOpen = true
		} else {
			mayOpen = c == p.separator || strings.IndexByte(Delimiters, c) >= 0
		}
	}
	return quoted
}

func sampleText(line []byte) string {
	return string(bytes.TrimLeft(trimEnd(line[:min(len(line), SampleBytes)]), charset.Mark))
}

// declaredDelimiter parses a line such as sep=; which spreadsheets put above a table.
func declaredDelimiter(text string) (byte, bool) {
	rest, ok := strings.CutPrefix(strings.ToLower(strings.Trim(strings.ReplaceAll(text, " ", ""), `"`)), "sep=")
	if !ok || len(rest) != 1 || !strings.Contains(Delimiters, rest) {
		return 0, false
	}
	return rest[0], true
}

// split returns the trimmed cells of a line, tolerating bad quoting.
func (d Dialect) split(text string, delimiter byte) (cells []string) {
	if d.LiteralQuotes {
		cells = strings.Split(text, string(delimiter))
	} else {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma = rune(delimiter)
		r.LazyQuotes = true
		cells, _ = r.Read() // fails only on an empty line
	}
	for i, cell := range cells {
		cells[i] = strings.TrimFunc(cell, isPadding)
	}
	return cells
}

// guessDelimiter returns the delimiter that splits the most rows. A comma wins a tie, except
// against a tab that comes first. So "a;1,5" stays ambiguous, and is rejected later.
func (d Dialect) guessDelimiter(rows []sampleRow) byte {
	best, most := byte(','), 0
	for _, delimiter := range []byte(Delimiters) {
		splits, leads := 0, 0
		for _, row := range rows {
			if cells := d.split(row.text, delimiter); len(cells) > 1 {
				splits++
				if !strings.Contains(cells[0], ",") {
					leads++
				}
			}
		}
		if splits > most || delimiter == '\t' && leads > 0 && leads == most {
			best, most = delimiter, splits
		}
	}
	return best
}

// filled returns the number of non-empty cells.
func (r sampleRow) filled() (n int) {
	for _, cell := range r.cells {
		if cell != "" {
			n++
		}
	}
	return n
}

func (r sampleRow) hasDelimiter() bool { return len(r.cells) > 1 }

// hasThirdColumn reports whether a cell after the second is not empty.
func (r sampleRow) hasThirdColumn() bool {
	return len(r.cells) > 2 && strings.Join(r.cells[2:], "") != ""
}

// isTitle reports whether the row could be a title or comment.
func (r sampleRow) isTitle() bool { return r.filled() < 2 || strings.HasPrefix(r.text, "#") }

// isPreamble reports whether the rows above the last one, a header, are titles and not data.
func isPreamble(rows []sampleRow) bool {
	header := rows[len(rows)-1]
	return header.apart || !slices.ContainsFunc(rows[:len(rows)-1], func(r sampleRow) bool {
		return !r.isTitle() && len(r.cells) == len(header.cells) && !strings.Contains(r.text, ", ")
	})
}

// hasRowAbove reports whether a row of the same table precedes the last one.
func hasRowAbove(rows []sampleRow) bool {
	last := rows[len(rows)-1]
	return slices.ContainsFunc(rows[:len(rows)-1], func(r sampleRow) bool { return !r.isTitle() && len(r.cells) == len(last.cells) })
}

// keyName matches common names of a key column.
var keyName = regexp.MustCompile(`^(?i:(.*[ _-])?(id|key|name|code|sku|uuid|e-?mail|user(name|id)?))$|[a-z]I[dD]$`)

// looksLikeHeader reports whether the first row has no digits, and either a common column name
// or a column with digits in all the following rows.
func looksLikeHeader(rows []sampleRow) bool {
	const digits = "0123456789"
	if rows[0].isTitle() || strings.ContainsAny(rows[0].text, digits) {
		return false
	}
	for i, name := range rows[0].cells {
		isText := func(r sampleRow) bool { return i >= len(r.cells) || !strings.ContainsAny(r.cells[i], digits) }
		if keyName.MatchString(name) || len(rows) > 2 && !slices.ContainsFunc(rows[1:], isText) {
			return true
		}
	}
	return false
}

// warnOfGuesses warns if a table without a known header seems to have one, or a title, or more
// than two columns. rows[first] is the first row that is not a title.
func (p *Table) warnOfGuesses(rows []sampleRow, first int) {
	if first > 0 && len(rows[0].cells) > 1 { // a single cell is rejected anyway
		p.warn(fmt.Sprintf("line %d (%.60q) may be a title but is read as data; import with --header=false if it is data", rows[0].line, rows[0].text))
	}
	templateAdvice := ""
	for i := first; i < len(rows); i++ {
		if (i == first || rows[i].apart) && looksLikeHeader(rows[i:]) {
			p.warnOfHeader(rows[i])
			templateAdvice = ", or keep all with --key-template"
			break
		}
	}
	wide := slices.IndexFunc(rows[first:], sampleRow.hasThirdColumn)
	if wide >= 0 && len(rows[first].cells) > 2 && p.layout.KeyColumn+p.layout.ValueColumn == "" {
		row := rows[first+wide]
		p.warn(fmt.Sprintf("line %d has %d columns; to select two, import with --key-column and --value-column%s", row.line, len(row.cells), templateAdvice))
	}
}

func (p *Table) warnOfHeader(row sampleRow) {
	p.possibleHeaders = append(p.possibleHeaders, row.line)
	flag := "--header"
	if row.line > 1 {
		flag = fmt.Sprint("--header-line ", row.line)
	}
	p.warn(fmt.Sprintf("line %d (%.60q) looks like a header but is read as data; import with %s to skip it, or with --header=false if it is data",
		row.line, row.text, flag))
}
