package ingest

import (
	"fmt"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// DatabaseError is the doubt about a record that names another database than its import has selected.
type DatabaseError struct{ Named, Selected int }

func (e *DatabaseError) Error() string {
	return fmt.Sprintf("a record belongs to database %d, but database %d is selected; select none to keep the records' databases, "+
		"or remove their field db to copy a database", e.Named, e.Selected)
}

// CheckDatabase returns a doubt with a *DatabaseError if a line of NDJSON names another database than the selected one.
func CheckDatabase(line []byte, selected int) error {
	for name, value := range rawjson.Fields(line) {
		if string(name) != RecordMembers[MemberDB] {
			continue
		}
		if db, err := strconv.Atoi(string(value)); err == nil && db != selected {
			return Doubtf("%w", &DatabaseError{Named: db, Selected: selected})
		}
	}
	return nil
}

// CheckFirstDatabases is CheckDatabase for the lines that arrive first. It consumes none.
func CheckFirstDatabases(lines *Lines, selected int) error {
	lines.PeekFirst() // waits for them
	return lines.firstDoubt(func() error {
		line, _ := lines.Line() // The next read reports any error.
		return CheckDatabase(line, selected)
	})
}
