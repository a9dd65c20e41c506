package ingest

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
)

// This file starts a table whose first row does not name the selected columns. The keys decide what that row is, and
// never the values. If they do not, the user must say.

// keyMarks are common in keys, and rare in the names of columns.
const keyMarks = digits + ":/"

var uuid = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// isHeader reports whether the first row has none of the keyMarks, while every key below it has one. It needs two such keys.
func isHeader(rows []sampleRow, key int) bool {
	first := &rows[0]
	if first.filled < 2 || bytes.ContainsAny(first.text, keyMarks) {
		return false
	}
	below := slices.DeleteFunc(slices.Clone(rows[1:]), func(r sampleRow) bool {
		return r.columns < 2 || r.isRemark() || r.isRule() || r.equals(first.names())
	})
	return len(below) >= 2 && !slices.ContainsFunc(below, func(r sampleRow) bool { return !bytes.ContainsAny(r.field(key), keyMarks) })
}

// isData reports whether the first row is evidently a record.
func isData(rows []sampleRow, key int) bool {
	var next []byte
	if len(rows) > 1 {
		next = rows[1].name(key)
	}
	return !rows[0].isComment && AreKeys(rows[0].name(key), next)
}

// AreKeys reports whether the first two keys of a table are both numbers, both UUIDs, or equal up to and including a
// colon or slash. The first is then no column's name. next is empty if the table has one row.
func AreKeys(first, next []byte) bool {
	bothMatch := func(kind *regexp.Regexp) bool { return kind.Match(first) && (len(next) == 0 || kind.Match(next)) }
	end := bytes.IndexAny(first, ":/")
	sharePrefix := end >= 0 && bytes.HasPrefix(next, first[:end+1])
	return bothMatch(number) || bothMatch(uuid) || sharePrefix
}

// useUnnamed reads a table that is not known to have a header.
func (t *Table) useUnnamed() error {
	found, err := t.chooseDelimiter(t.candidates())
	if err != nil {
		return err
	}
	t.delimiter = found.delimiter
	t.isAssumed = t.layout.Delimiter == 0 && t.delimiter == ','
	if !t.layout.NoHeader {
		t.header.selected = t.headerNames()
	}
	rows := found.rows
	if len(rows) == 0 {
		return nil
	}
	if t.dialect.ShortRows && t.isAssumed && !slices.ContainsFunc(rows, func(r sampleRow) bool { return r.columns > 1 }) {
		return Doubtf("found no delimiter in the first rows, so --short-rows would store each line as a key; name it with --delimiter")
	}
	table := rows[firstOfTable(rows):]
	err = t.selectUnnamed(table)
	records := slices.DeleteFunc(slices.Clone(rows), func(r sampleRow) bool { return r.err != nil || (r.columns < 2 && !t.dialect.ShortRows) })
	isSettled := t.layout.NoHeader || errors.Is(err, errNoColumn) || len(records) == 0 || isData(records, t.columns.key)
	if !isSettled {
		return t.inferHeader(rows, records)
	}
	if err != nil {
		return Doubtf("%v: %w", &table[0].row, err)
	}
	return nil
}

// inferHeader reads the first of records as the header if that is evident, and otherwise asks what it is. rows also has
// the titles and the faulty rows.
func (t *Table) inferHeader(rows, records []sampleRow) error {
	first := &records[0]
	declared, err := t.declaredHeader(rows)
	switch {
	case err != nil:
		return err
	case declared.line != first.line:
		return askHeader(&first.row, headerAt(first.line))
	case !isHeader(records, t.columns.key) && len(records) > 1 && isHeader(records[1:], t.columns.key):
		return titleDoubt(&first.row, &records[1].row)
	case !isHeader(records, t.columns.key) || t.tableAbove(first) != nil:
		return askHeader(&first.row, Layout{Header: true})
	}
	t.ReportHeader(first.String())
	return t.readHeader(first)
}

// askHeader asks whether a row is the header. answer says that it is.
func askHeader(r *row, answer Layout) error {
	return Doubtf("%v may be a header or data; import with %v if it is the header, or with %v if it is data", r, answer, Layout{NoHeader: true})
}
