package ingest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Layout describes a table. Anything left at its zero value is detected from the first lines.
type Layout struct {
	Header      bool   // the first row after any titles is a header
	NoHeader    bool   // every row is data
	HeaderLine  int    // line number of the header, from 1
	KeyColumn   string // a name in the header, or a number from 1
	ValueColumn string // like KeyColumn
	Delimiter   byte
}

// Dialect describes a table that departs from RFC 4180. It is never detected.
type Dialect struct {
	LiteralQuotes bool // no field is quoted
	ShortRows     bool // a row may omit its last fields, which are then empty
}

// Check returns an error if the layout cannot describe any table.
func (l Layout) Check() error {
	for _, column := range []string{l.KeyColumn, l.ValueColumn} {
		if n, err := strconv.Atoi(column); err == nil && n < 1 {
			return fmt.Errorf("column %d: columns are numbered from 1", n)
		}
	}
	switch {
	case l.HeaderLine < 0:
		return fmt.Errorf("header line %d: lines are numbered from 1", l.HeaderLine)
	case l.NoHeader && (l.Header || l.HeaderLine > 0 || len(l.names()) > 0):
		return errors.New("a file without a header has no header line or column names; select columns by number")
	case l.Delimiter > '~' || strings.IndexByte("\"\r\n", l.Delimiter) >= 0:
		return fmt.Errorf("%q cannot be a delimiter", l.Delimiter)
	}
	return nil
}

// names returns the columns that are selected by name.
func (l Layout) names() []string {
	return slices.DeleteFunc([]string{l.KeyColumn, l.ValueColumn}, func(column string) bool {
		_, err := strconv.Atoi(column)
		return column == "" || err == nil
	})
}

// wantedNames returns the names that the header must have.
func (p *Table) wantedNames() []string {
	if p.template != nil {
		return slices.Concat(p.template.names, p.layout.names())
	}
	return p.layout.names()
}

// headerNames returns the names by which the header is found.
func (p *Table) headerNames() []string {
	if names := p.wantedNames(); len(names) > 0 {
		return names
	}
	return []string{"key", "value"}
}

// shape is a Layout resolved against a file.
type shape struct {
	separator      byte
	knownSeparator bool  // the separator is known, rather than the default
	skip           int64 // last line before the data
	declared       int64 // line of a concatenated file's sep= declaration, which its header may follow
	width          int   // columns per row
	keyAt, valueAt int   // column indexes
}

// detect resolves the layout from the first lines. It skips rows only above a certain header,
// and with a warning. A row that merely looks like a header stays data, also with a
// warning, so a guess never drops a record.
func (p *Table) detect() error {
	if err := p.layout.Check(); err != nil {
		return err
	}
	p.shape = shape{separator: cmp.Or(p.layout.Delimiter, ','), knownSeparator: p.layout.Delimiter != 0, width: 2, valueAt: 1}
	if !p.layout.NoHeader {
		p.match = newHeaderMatch(nil, p.headerNames())
	}
	rows, named := p.sample(anyQuote)
	hasHeader := named || p.layout.Header || p.layout.HeaderLine > 0 || len(p.wantedNames()) > 0
	if !hasHeader {
		rows, named = p.sample(quoteAtFieldStart)
	}
	if !p.knownSeparator {
		p.separator = p.dialect.guessDelimiter(rows)
		p.knownSeparator = p.separator != ','
	}
	for i := range rows {
		rows[i].cells = p.dialect.split(rows[i].text, p.separator)
	}
	first := max(0, slices.IndexFunc(rows, func(r sampleRow) bool { return !r.isTitle() }))
	switch l, last := p.layout, len(rows)-1; {
	case l.HeaderLine > 0 && (last < 0 || rows[0].line != int64(l.HeaderLine)):
		if err := p.lines.failure(); err != nil {
			return err
		}
		return p.withHeaderAdvice(fmt.Errorf("header line %d is empty or past the end of the input", l.HeaderLine))
	case last < 0:
		return nil
	case l.HeaderLine > 0:
		return p.useHeader(rows, 0)
	case named && p.template != nil && hasRowAbove(rows): // A cell of the data has the placeholder's text.
		return p.useHeader(rows, first)
	case named && (l.Header || len(p.wantedNames()) > 0 || isPreamble(rows)):
		return p.useHeader(rows, last)
	case l.Header || len(p.wantedNames()) > 0:
		return p.useHeader(rows, first)
	case p.dialect.ShortRows && !p.knownSeparator && !slices.ContainsFunc(rows, sampleRow.hasDelimiter):
		return errors.New("found no delimiter in the first rows, so --short-rows would store each line as a key; name it with --delimiter")
	case named:
		p.warnOfHeader(rows[last])
	case !l.NoHeader:
		p.warnOfGuesses(rows, first)
	}
	if p.layout.KeyColumn+p.layout.ValueColumn == "" {
		return nil
	}
	return p.selectColumns(make([]string, len(rows[first].cells)))
}

// useHeader makes rows[at] the header and skips the rows above it.
func (p *Table) useHeader(rows []sampleRow, at int) error {
	header := rows[at]
	p.skip, p.knownSeparator = header.line, true
	var err error
	if p.template != nil {
		header.cells, err = p.readHeader(header.line)
	}
	if err == nil {
		err = p.selectColumns(header.cells)
	}
	if err != nil {
		return p.withHeaderAdvice(fmt.Errorf("header on line %d (%.200q): %w", header.line, header.text, err))
	}
	if p.layout.HeaderLine == 0 && p.hasOnlyNumbers() {
		p.warn(fmt.Sprintf("line %d (%.60q) is read as the header because it has %s; %s", header.line, header.text, quoteAll(p.headerNames()), numberAdvice))
	}
	p.setHeader(header.cells)
	for _, row := range rows[:at] {
		p.warn(fmt.Sprintf("skipped line %d (%.60q) above the header", row.line, row.text))
	}
	if p.separator != ' ' && strings.Contains(header.text, string(p.separator)+" ") {
		p.warn("the header has a space after a delimiter; in data rows, such spaces become part of the key or value")
	}
	if p.template == nil && p.layout.ValueColumn == "" && header.filled() > 2 {
		p.warn(fmt.Sprintf("only the key and value columns of %.200q are imported", header.text))
	}
	return nil
}

// selectColumns finds the key and value among the columns of a header.
func (p *Table) selectColumns(names []string) error {
	if p.template != nil {
		return p.selectPlaceholders(names)
	}
	key, keyErr := findColumn(names, cmp.Or(p.layout.KeyColumn, "key"))
	value, valueErr := findColumn(names, cmp.Or(p.layout.ValueColumn, "value"))
	switch {
	case keyErr != nil && p.layout.KeyColumn != "":
		return keyErr
	case valueErr != nil && p.layout.ValueColumn != "":
		return valueErr
	case len(names) != 2 && (keyErr != nil || valueErr != nil):
		templateAdvice := ""
		if slices.ContainsFunc(names, isWord) {
			templateAdvice = ", or import whole rows with --key-template"
		}
		return fmt.Errorf("found %d columns; select two with --key-column and --value-column%s", len(names), templateAdvice)
	case keyErr != nil && valueErr != nil:
		key, value = 0, 1
	case len(names) == 2 && (keyErr != nil || key == value && p.layout.KeyColumn == ""):
		key = 1 - value
	case len(names) == 2 && (valueErr != nil || key == value && p.layout.ValueColumn == ""):
		value = 1 - key
	}
	p.width, p.keyAt, p.valueAt = len(names), key, value
	return nil
}

// findColumn returns the index of a column given by number or by case-insensitive name.
func findColumn(names []string, column string) (int, error) {
	if n, err := strconv.Atoi(column); err == nil && n <= len(names) {
		return n - 1, nil
	}
	matches := func(name string) bool { return strings.EqualFold(name, column) }
	at := slices.IndexFunc(names, matches)
	switch {
	case at < 0:
		return 0, fmt.Errorf("no column %q among the %d columns", column, len(names))
	case slices.ContainsFunc(names[at+1:], matches):
		return 0, fmt.Errorf("several columns are named %q; select one by number", column)
	}
	return at, nil
}

// namedHeader reports whether a line has the selected column names, by default key and value,
// and with which of the delimiters.
func (p *Table) namedHeader(text, candidates string) (delimiter byte, ok bool) {
	for _, delimiter := range []byte(candidates) {
		cells := p.dialect.split(strings.ToLower(text), delimiter)
		if !p.layout.NoHeader && len(cells) > 1 && hasNames(cells, p.headerNames()) {
			return delimiter, true
		}
	}
	return 0, false
}

// hasNames reports whether cells in lower case include all the names.
func hasNames(cells, names []string) bool {
	isMissing := func(name string) bool { return !slices.Contains(cells, strings.ToLower(name)) }
	return !slices.ContainsFunc(names, isMissing)
}

// nextFile reports whether a line is the header or delimiter declaration of a concatenated
// file, which a byte order mark reveals, and applies it.
func (p *Table) nextFile(line int64, piece []byte) bool {
	if !p.lines.marked && (p.declared == 0 || line != p.declared+1) {
		return false
	}
	text := sampleText(piece)
	if delimiter, ok := declaredDelimiter(text); ok {
		p.separator = delimiter
		p.knownSeparator = true
		p.declared = line
		return true
	}
	delimiter, ok := p.namedHeader(text, string(p.separator)+Delimiters)
	if !ok {
		return false
	}
	names := p.dialect.split(text, delimiter)
	if err := p.selectColumns(names); err != nil {
		return false
	}
	p.setHeader(names)
	p.separator, p.knownSeparator = delimiter, true
	return true
}

// SetLayout replaces the layout. It must be called before the first row is read.
func (p *Table) SetLayout(l Layout) { p.layout = l }
