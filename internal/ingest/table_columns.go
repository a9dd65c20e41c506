package ingest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file selects the columns of the key and the value.

const numberAdvice = "a placeholder is a name in the header, so for a table without one, select columns by number with --key-column and --value-column"

// errNoColumn is the error for a selected column that the table lacks.
var errNoColumn = errors.New("no column")

// columns says where a row has its key and value.
type columns struct {
	needed     int // the fields that a row must have
	written    int // the fields of the header or first row, including empty ones at its end
	key, value int // indexes; key is unused with a template, and value may be wholeRow

	placeholders []int    // the column of each of the template's
	members      [][]byte // for a whole row, each column's name and a colon, as in a JSON object
}

// selectNamed finds the columns in the current row, which is the header.
func (t *Table) selectNamed() error {
	if t.row.filled > maxColumns {
		return fmt.Errorf("a table may have %d columns", maxColumns)
	}
	var err error
	names := t.row.names()
	lacksValue := t.layout.ValueColumn == "" && t.row.filled > 2 && !t.row.hasNames([]string{"value"})
	switch {
	case t.template != nil:
		err = t.selectPlaceholders()
	case t.layout.KeyColumn != "" && lacksValue:
		t.columns = columns{needed: t.row.filled, written: len(names), value: wholeRow, members: memberNames(distinctNames(t.row.headings()))}
		t.columns.key, err = findColumn(names, t.layout.KeyColumn)
	default:
		err = t.selectPair(names, t.row.filled)
	}
	// Names in another encoding do no harm unless they are stored, or cannot be found.
	if (err != nil || t.columns.members != nil) && checkText(t.row.text) != nil {
		return errors.New(`it is not UTF-8 text; save the file as UTF-8 ("CSV UTF-8" in a spreadsheet)`)
	}
	return err
}

// selectUnnamed finds the columns in the first rows of a table without a header.
func (t *Table) selectUnnamed(rows []sampleRow) error {
	filled := 0
	widest := 0
	hasPair := false
	for _, r := range rows {
		filled = max(filled, r.filled)
		widest = max(widest, len(r.ends))
		hasPair = hasPair || r.columns <= 2
	}
	switch {
	case t.layout.selectsPair(): // A row needs no further fields.
		return t.selectPair(make([]string, widest), 0)
	case hasPair && t.layout.KeyColumn+t.layout.ValueColumn == "": // Any wider row is rejected.
		return nil
	}
	return t.selectPair(make([]string, len(rows[0].ends)), filled)
}

// selectPair finds the key and the value among names. Those after the first filled are columns only if they are selected.
func (t *Table) selectPair(names []string, filled int) error {
	key, keyErr := findColumn(names, cmp.Or(t.layout.KeyColumn, "key"))
	value, valueErr := findColumn(names, cmp.Or(t.layout.ValueColumn, "value"))
	needed := min(len(names), max(2, filled, key+1, value+1))
	switch {
	case keyErr != nil && t.layout.KeyColumn != "":
		return keyErr
	case valueErr != nil && t.layout.ValueColumn != "":
		return valueErr
	case needed != 2 && (keyErr != nil || valueErr != nil):
		return fmt.Errorf("found %d columns; select two with --key-column and --value-column (with a header, --key-column alone stores whole rows)", needed)
	case keyErr != nil && valueErr != nil:
		key = 0
		value = 1
	case valueErr != nil:
		value = 1 - key
	case keyErr != nil && value == 0 && t.layout.ValueColumn == "":
		return errors.New("the first column is named value, but may have the keys; import with --key-column 1 or --key-column 2")
	case keyErr != nil, needed == 2 && key == value && t.layout.KeyColumn == "":
		key = 1 - value
	case needed == 2 && key == value && t.layout.ValueColumn == "":
		value = 1 - key
	}
	t.columns = columns{needed: needed, written: len(names), key: key, value: value}
	return nil
}

// columnAdvice ends an error about the header, if that lacks a column.
func (t *Table) columnAdvice(err error) string {
	switch {
	case !errors.Is(err, errNoColumn):
		return ""
	case t.template != nil && !slices.ContainsFunc(t.wantedNames(), isWord):
		return "; " + numberAdvice
	}
	return "; use a name in the header, or select another header with --header-line"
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
		return 0, fmt.Errorf("%w %q among the %d columns", errNoColumn, column, len(names))
	case slices.ContainsFunc(names[at+1:], matches):
		return 0, fmt.Errorf("several columns are named %q; select one by number", column)
	}
	return at, nil
}
