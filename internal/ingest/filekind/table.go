package filekind

import (
	"encoding/csv"
	"regexp"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// A table is told from text by its first rows:
//
//   - It may be one if most rows are delimited, and a key would contain a delimiter or a row is not valid as text. Such
//     a row has no space, or its key would contain the quote of a field.
//   - Text with a tab in most rows is a table too, unless its first row is evidently a record of two columns.
//   - Other delimiters are common in values. They count only if the rows have the same number of them and the first
//     words are not all typical keys. They never make detection wait for more input.

// Kinds of tables. The command reads TSV without a flag.
var (
	CSV = &Kind{Name: "CSV", Advice: "use --format csv"}
	TSV = &Kind{Name: "a table with tabs", Advice: CSV.Advice}
)

var (
	// openField matches a line that ends within a quoted field.
	openField = regexp.MustCompile(`(^|[,;|\t])"([^"]|"")*$`)
	// typicalText matches a line with a key such as user:1 or app.port, or with a value in brackets.
	typicalText = regexp.MustCompile(`^\S*(\pL([\d:/_]|[.-]\d|\.\pL)| [\[{(])`)
)

// detectTable returns CSV, TSV or nil. It consumes no line.
func detectTable(l *ingest.Lines) *Kind {
	rows := firstRows(l)
	switch {
	case isTSV(rows):
		return TSV
	case strings.ContainsFunc(ingest.Delimiters, func(delimiter rune) bool { return areDelimited(rows, delimiter) }):
		return CSV
	}
	return nil
}

// isTSV reports whether the rows need the rules of a table with tabs. Apart from titles and a last row, few may be text.
func isTSV(rows []string) bool {
	lacksTab := func(row string) bool { return !strings.Contains(row, "\t") }
	table := slices.DeleteFunc(slices.Clone(rows), lacksTab)
	if 2*len(table) <= len(rows) {
		return false
	}
	isNoText := func(row string) bool { return !lacksTab(row) || !strings.Contains(row, " ") }
	if text := slices.DeleteFunc(slices.Clone(rows[slices.Index(rows, table[0]):len(rows)-1]), isNoText); 4*len(text) > len(rows) {
		return false
	}
	first, value, _ := strings.Cut(table[0], "\t")
	next := ""
	if len(table) > 1 {
		next, _, _ = strings.Cut(table[1], "\t")
	}
	return !lacksTab(value) || !ingest.AreKeys([]byte(first), []byte(next))
}

// firstRows returns a sample without blank lines and comments. The lines of a quoted field are joined.
func firstRows(l *ingest.Lines) (rows []string) {
	var row strings.Builder
	quoted := false
	wait := true
	for line, ends := range l.Ahead() {
		if !ends {
			break
		}
		oddQuotes := strings.Count(line, `"`)%2 == 1
		isSkipped := !quoted && (ingest.Blank([]byte(line)) || strings.HasPrefix(line, "# "))
		switch {
		case quoted:
			quoted = !oddQuotes
		case !isSkipped:
			quoted = oddQuotes && openField.MatchString(line)
			wait = strings.ContainsAny(textKey(line), ingest.Delimiters)
		}
		if !isSkipped {
			row.WriteString(line)
		}
		if !isSkipped && !quoted {
			rows = append(rows, row.String())
			row.Reset()
		}
		mayStartTSV := len(rows) == 1 && strings.Contains(rows[0], "\t")
		needsMore := wait || mayStartTSV || isTSV(rows)
		if len(rows) == ingest.SampleRows || (!needsMore && !l.Ready()) {
			break
		}
	}
	if quoted {
		rows = append(rows, row.String())
	}
	return rows
}

// textKey returns a line up to its first space or tab.
func textKey(line string) string {
	key, _, _ := strings.Cut(strings.Replace(line, "\t", " ", 1), " ")
	return key
}

// areDelimited reports whether the rows could be a table with this delimiter.
func areDelimited(rows []string, delimiter rune) bool {
	var delimited, notText, width int
	var inKey, inValue bool
	for _, row := range rows {
		key := textKey(row)
		columns := countColumns(row, delimiter)
		quotes := strings.Count(key, `"`)
		keyIsQuoted := quotes%2 == 1 || (delimiter != '\t' && quotes > 0)
		switch {
		case columns > 1 && (key == row || keyIsQuoted):
			notText++
		case strings.Contains(row, "\t"): // Text has its own doubts about tabs.
			continue
		case strings.ContainsRune(key, delimiter):
			inKey = true
		case columns > 1 && (width == 0 || width == columns):
			isSentence := len(rows) == 1 && strings.Contains(row, string(delimiter)+" ")
			if !inValue && !isSentence {
				inValue = !typicalText.MatchString(row)
			}
		default:
			continue
		}
		delimited++
		width = columns
	}
	if notText > 0 || inKey {
		return 2*delimited > len(rows)
	}
	return inValue && 4*delimited >= 3*len(rows)
}

// countColumns returns the number of fields in a row, or 0 if its quotes are not those of CSV.
func countColumns(row string, delimiter rune) int {
	if !strings.ContainsRune(row, delimiter) {
		return 1
	}
	r := csv.NewReader(strings.NewReader(row))
	r.Comma = delimiter
	r.TrimLeadingSpace = true
	fields, err := r.Read()
	if err != nil {
		return 0
	}
	return len(fields)
}
