package ingest

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// This file recognizes headers among the rows of data, as in joined files.

// readJoinedHeader applies the delimiter and header of a joined file, which a byte order mark has revealed. It returns
// errNoRecord if it has consumed either.
func (t *Table) readJoinedHeader() error {
	isDeclared := t.readDeclaration()
	t.isAssumed = t.isAssumed && !isDeclared
	var named reading
	if !t.layout.NoHeader {
		named = t.findNames(append([]byte{t.delimiter}, Delimiters...), 1)
	}
	if len(named.rows) == 1 {
		t.delimiter = named.delimiter
		return cmp.Or(t.readHeader(&named.rows[0]), errNoRecord)
	}
	if isDeclared {
		return errNoRecord
	}
	return nil
}

// checkForHeader returns errNoRecord if the current row repeats or underlines the header, and a doubt if it may be another one.
func (t *Table) checkForHeader(startsFile bool) error {
	r := &t.row
	h := &t.header
	isRepeat := h.line > 0 && r.equals(h.names)
	isUnderline := h.line > 0 && r.line == h.line+1 && r.isRule()
	repeatsWords := isRepeat && slices.ContainsFunc(h.names, isWord)
	if isUnderline || repeatsWords {
		return errNoRecord
	}
	hasSelected := h.selected != nil && r.hasNames(h.selected)
	if hasSelected && h.isCoincidence(r) {
		return nil
	}
	startsFileWithoutDigits := startsFile && h.line > 0 && !r.hasDigits()
	mayBeHeader := isRepeat || hasSelected || startsFileWithoutDigits
	hasAllNames := hasSelected && len(h.names) > 1 && r.hasNames(h.names)
	const split = "split the file there if it starts another table"
	if hasAllNames {
		return Doubtf("%v has all names of the header, in another order or among further ones; %s", r, split)
	}
	if !mayBeHeader || t.layout.HeaderLine > 0 {
		return nil
	}
	ifData := Layout{NoHeader: true}
	if h.line > 0 {
		ifData = headerAt(h.line)
	}
	if t.records >= SampleRows { // Starting at this row would drop too much.
		return Doubtf("%v looks like a header; %s, or import with %v if it is data", r, split, ifData)
	}
	return Doubtf("%v looks like a header; import with %v if it is the header, %s, or import with %v if it is data", r, headerAt(r.line), split, ifData)
}

// isRule reports whether the row is a line of dashes, as below a header in Markdown.
func (r *row) isRule() bool {
	return len(bytes.Trim(r.text, "-+: ")) == 0 && bytes.Contains(r.text, []byte("---"))
}

// isCoincidence reports whether a row that has the selected names is data all the same, like 2,ID,Boise below id,state,town.
func (h *header) isCoincidence(r *row) bool {
	if 2*countNumbers(r.names()) > r.columns && countNumbers(h.names) == 0 {
		return true
	}
	column := slices.IndexFunc(h.names, func(name string) bool { return strings.EqualFold(name, h.selected[0]) })
	if len(h.selected) > 1 || column < 0 {
		return false
	}
	field := string(r.name(column))
	if !strings.EqualFold(field, h.names[column]) {
		return r.hasDigits()
	}
	// In its own column, the name needs another letter case and a number beside it, as in ID,Idaho,2.
	return field != h.names[column] && countNumbers(r.names()) > 0
}
