package filekind

import (
	"encoding/csv"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// A table is told from text by its first rows:
//
//   - It may be one if most rows are delimited, and a key would contain a delimiter or a row is not valid as text. Such
//     a row has no space, or its key would contain the quote of a field.
//   - Delimiters are common in values. They count only if the rows have the same number of them and the first
//     words are not all typical keys. They never make detection wait for more input.

var tableKind = Kind{Name: "CSV", Advice: "use --format csv (or a .csv name, or the Content-Type text/csv)"}

var (
	// openField matches a line that ends within a quoted field.
	openField = regexp.MustCompile(`(^|[,;|])"([^"]|"")*$`)
	// typicalText matches a line with a key such as user:1 or app.port, or with a value in brackets.
	typicalText = regexp.MustCompile(`^\S*(\pL([\d:/_]|[.-]\d|\.\pL)| [\[{(])`)
	// idTable matches the first two rows of TSV such as database clients print: a header, and a key with a digit.
	idTable = regexp.MustCompile(`^((?i:(\w+_)?(id|uuid|sku))|\w+Id)\t[^\d\n]+\n[^\s\d]*\d\S*\t`)
)

// isTableHeader reports whether a line names the columns key and value, or declares a delimiter.
func isTableHeader(line string) bool {
	line = strings.Join(strings.Fields(strings.ReplaceAll(strings.ToLower(line), "\t", ";")), "")
	switch strings.ReplaceAll(line, `"`, "") {
	case "key,value", "key;value", "value,key", "value;key", "sep=,", "sep=;":
		return true
	}
	return false
}

// mayBeTable reports whether the input could be a table. It consumes no line.
func mayBeTable(l *ingest.Lines) bool {
	rows := firstRows(l)
	if len(rows) > 0 && isTableHeader(rows[0]) {
		return true
	}
	if len(rows) > 1 && idTable.MatchString(rows[0]+"\n"+rows[1]) {
		return true
	}
	return strings.ContainsFunc(ingest.Delimiters, func(delimiter rune) bool { return areDelimited(rows, delimiter) })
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
		if len(rows) == ingest.SampleRows || (!wait && !l.Ready()) {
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
	if end := strings.IndexAny(line, " \t"); end >= 0 {
		return line[:end]
	}
	return line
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
