package ingest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// This file builds keys from a Template, and values from whole rows. The header names the fields.

// wholeRow is the value's column if the value is the whole row.
const wholeRow = -1

// unnamedMember is the member of a column whose header is empty.
const unnamedMember = `"":`

// selectPlaceholders finds the template's fields and the value in the current row, which is the header.
func (t *Table) selectPlaceholders() error {
	header := t.row.headings()
	names := distinctNames(header)
	selectable, err := numberFirsts(header, names, t.wantedNames())
	if err != nil {
		return err
	}
	placeholders := make([]int, len(t.template.names))
	for i, name := range t.template.names {
		if placeholders[i], err = findPlaceholder(selectable, name); err != nil {
			return err
		}
	}
	valueAt := wholeRow
	if t.layout.ValueColumn != "" {
		if valueAt, err = findColumn(selectable, t.layout.ValueColumn); err != nil {
			return err
		}
	}
	needed := max(t.row.filled, valueAt+1)
	t.columns = columns{needed: needed, written: len(names), value: valueAt, placeholders: placeholders, members: memberNames(names)}
	return nil
}

// headings returns the fields of a header as they are stored in whole rows.
func (r *row) headings() (names []string) {
	for i := range r.ends {
		names = append(names, strings.Trim(string(r.field(i)), " \t\u00a0"))
	}
	return names
}

// memberNames returns each name with a colon, as in a JSON object.
func memberNames(names []string) (members [][]byte) {
	for _, name := range names {
		members = append(members, fmt.Appendf(nil, `"%s":`, rawjson.AppendEscaped(nil, []byte(name))))
	}
	return members
}

// distinctNames gives each repetition of a name in a header a suffix, as in note_2. No new name equals another
// name in any letter case. Empty names stay empty.
func distinctNames(header []string) (names []string) {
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
	}
	return names
}

// numberFirsts returns the distinct names of a header as they are selected. There the first of several equal names has a
// suffix too, as in note_1, so that no wanted name can mean either.
func numberFirsts(header, distinct, wanted []string) ([]string, error) {
	counts := map[string]int{}
	for _, name := range header {
		counts[name]++
	}
	selectable := slices.Clone(distinct)
	for i, name := range distinct {
		if name == "" || counts[name] < 2 {
			continue
		}
		meansIt := func(w string) bool { return w == name || (counts[w] == 0 && strings.EqualFold(w, name)) }
		if slices.ContainsFunc(wanted, meansIt) {
			return nil, fmt.Errorf("several columns are named %q; select one as %q or %q", name, name+"_1", name+"_2")
		}
		selectable[i] = name + "_1"
	}
	return selectable, nil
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

// expandKey returns the key that the template gives the current row.
func (t *Table) expandKey() (_ []byte, err error) {
	appendText := func(key, text []byte) []byte { return append(key, text...) }
	t.key, err = t.template.Expand(Reuse(t.key), appendText, func(key []byte, placeholder int) ([]byte, error) {
		return append(key, t.row.field(t.columns.placeholders[placeholder])...), nil
	})
	return t.key, err
}

// encodeRow returns the current row as a JSON object of strings. It omits empty fields that have no name, which
// spreadsheets add.
func (t *Table) encodeRow() ([]byte, error) {
	object := append(Reuse(t.object), '{')
	hasUnnamed := false
	for column, member := range t.columns.members {
		text := t.row.field(column)
		if string(member) == unnamedMember {
			if len(text) == 0 {
				continue
			}
			if hasUnnamed {
				return nil, errors.New("several fields have no name in the header")
			}
			hasUnnamed = true
		}
		if len(object) > 1 {
			object = append(object, ',')
		}
		object = append(object, member...)
		object = append(object, '"')
		object = rawjson.AppendEscaped(object, text)
		object = append(object, '"')
	}
	t.object = append(object, '}')
	return t.object, nil
}
