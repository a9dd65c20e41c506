package ingest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// This file reads a table whose keys come from a Template. The header names the fields.

// wholeRow is the value's column if the value is the whole row.
const wholeRow = -1

// templateColumns is the state of a Table that has a template.
type templateColumns struct {
	template     *Template
	placeholders []int    // the column of each
	members      [][]byte // each column's name and a colon, as in a JSON object
	ends         []int    // the offset in text after each field of the current row
	row          []byte   // the current row as a JSON object
}

// unnamedMember is the member of a column whose header is empty.
const unnamedMember = `"":`

func (p *Table) field(column int) []byte {
	if column == 0 {
		return p.text[:p.ends[0]]
	}
	return p.text[p.ends[column-1]:p.ends[column]]
}

// readHeader consumes the input through the header that starts on a line, and returns its names. Unlike the sample, it
// follows a quoted name over several lines.
func (p *Table) readHeader(line int64) ([]string, error) {
	if err := p.skipTo(line); err != nil {
		return nil, err
	}
	piece, _, err := p.lines.piece()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(p.parse(line, piece), checkText(p.text)); err != nil {
		return nil, errors.New(err.Error()) // not a BadLine, because no row can be read without the header
	}
	names := make([]string, p.columns)
	for i := range names {
		names[i] = strings.Trim(string(p.field(i)), " \t\u00a0")
	}
	return names, nil
}

// selectPlaceholders finds the template's fields and the value among the columns of a header.
func (p *Table) selectPlaceholders(header []string) (err error) {
	names, renamed := distinctNames(header)
	placeholders := make([]int, len(p.template.names))
	for i, name := range p.template.names {
		if placeholders[i], err = findPlaceholder(names, name); err != nil {
			return err
		}
	}
	valueAt := wholeRow
	if p.layout.ValueColumn != "" {
		if valueAt, err = findColumn(names, p.layout.ValueColumn); err != nil {
			return err
		}
	}
	members := make([][]byte, len(names))
	for i, name := range names {
		members[i] = fmt.Appendf(nil, `"%s":`, rawjson.AppendEscaped(nil, []byte(name)))
	}
	readsDuplicate := func(column int) bool {
		return column == wholeRow || names[column] != header[column] || slices.Contains(header[column+1:], header[column])
	}
	if len(renamed) > 0 && (readsDuplicate(valueAt) || slices.ContainsFunc(placeholders, readsDuplicate)) {
		p.warnOnce(duplicateNames, "several columns have the same name, so the later ones are read as %s", quoteAll(renamed))
	}
	p.placeholders = placeholders
	p.members = members
	p.width = len(names)
	p.valueAt = valueAt
	return nil
}

// distinctNames gives each repetition of a name in a header a suffix, as in note_2. No new name equals another
// name in any letter case. Empty names stay empty.
func distinctNames(header []string) (names, renamed []string) {
	taken := map[string]bool{}
	for _, name := range header {
		taken[strings.ToLower(name)] = true
	}
	lastSuffix := map[string]int{}
	for _, name := range header {
		lastSuffix[name]++
		if name == "" || lastSuffix[name] == 1 {
			names = append(names, name)
			continue
		}
		for taken[fmt.Sprintf("%s_%d", strings.ToLower(name), lastSuffix[name])] {
			lastSuffix[name]++
		}
		distinct := fmt.Sprintf("%s_%d", name, lastSuffix[name])
		taken[strings.ToLower(distinct)] = true
		names = append(names, distinct)
		renamed = append(renamed, distinct)
	}
	return names, renamed
}

// findPlaceholder returns the index of the column with a name. Letter case counts only if that name is in the header.
func findPlaceholder(names []string, wanted string) (int, error) {
	matches := func(name string) bool { return name == wanted }
	if !slices.Contains(names, wanted) {
		matches = func(name string) bool { return strings.EqualFold(name, wanted) }
	}
	at := slices.IndexFunc(names, matches)
	switch {
	case at < 0:
		return 0, fmt.Errorf("%w %q", errNoColumn, wanted)
	case slices.ContainsFunc(names[at+1:], matches):
		return 0, fmt.Errorf("several columns are named %q in some letter case; spell it exactly as in the header", wanted)
	}
	return at, nil
}

// nextRecord reads a row for a Selection.
func (p *Table) nextRecord(r *Record) error {
	row, err := p.Next()
	r.Line = row.Line
	if err != nil {
		return err
	}
	switch {
	case p.template == nil:
		r.Key = rawjson.AppendEscaped(r.Key, row.Key)
	case p.placeholders == nil:
		return fmt.Errorf("found no header above line %d; name its line with --header-line", row.Line)
	default:
		r.Key, err = p.template.Expand(r.Key, func(key []byte, placeholder int) ([]byte, error) {
			return rawjson.AppendEscaped(key, p.field(p.placeholders[placeholder])), nil
		})
	}
	if err == nil && p.valueAt == wholeRow {
		r.IsJSON = true
		row.Value, err = p.rowObject()
	}
	r.Value = rawjson.AppendEscaped(r.Value, row.Value)
	return BadLine(err)
}

// rowObject returns the current row as a JSON object of strings. It omits empty fields that have no name, which
// spreadsheets add.
func (p *Table) rowObject() ([]byte, error) {
	p.row = append(Reuse(p.row), '{')
	hasUnnamed := false
	for column, member := range p.members {
		text := p.field(column)
		if string(member) == unnamedMember {
			if len(text) == 0 {
				continue
			}
			if hasUnnamed {
				return nil, errors.New("several fields have no name in the header")
			}
			hasUnnamed = true
		}
		if len(p.row) > 1 {
			p.row = append(p.row, ',')
		}
		p.row = append(p.row, member...)
		p.row = append(p.row, '"')
		p.row = rawjson.AppendEscaped(p.row, text)
		p.row = append(p.row, '"')
	}
	p.row = append(p.row, '}')
	return p.row, nil
}
