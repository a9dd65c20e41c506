package ingest

import (
	"fmt"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// DatabaseError is the doubt about records of another database than their import has selected. Named is the selected
// one if only some records name it, because the others then come from database 0.
type DatabaseError struct{ Named, Selected int }

func (e *DatabaseError) Error() string {
	cause := fmt.Sprintf("a record belongs to database %d, but database %d is selected", e.Named, e.Selected)
	if e.Named == e.Selected {
		cause = fmt.Sprintf("only some records name database %d, as in an export of all databases, so it would be merged with database 0", e.Named)
	}
	return cause + "; select none to keep the records' databases, or keep only the records of one and remove their field db"
}

// DatabaseCheck finds the records that do not belong to the Selected database.
type DatabaseCheck struct {
	Selected             int
	hasNamed, hasUnnamed bool
}

// Add takes the next line of NDJSON. It returns a doubt with a *DatabaseError, or nil.
func (c *DatabaseCheck) Add(line []byte) error {
	isRecord := false
	isNamed := false
	for name, value := range rawjson.Fields(line) {
		isRecord = isRecord || string(name) == "key" || string(name) == "key_b64"
		if string(name) != RecordMembers[MemberDB] {
			continue
		}
		db, err := strconv.Atoi(string(value))
		if err == nil && db != c.Selected {
			return Doubtf("%w", &DatabaseError{Named: db, Selected: c.Selected})
		}
		isNamed = string(value) != "null"
	}
	c.hasNamed = c.hasNamed || isNamed
	c.hasUnnamed = c.hasUnnamed || (isRecord && !isNamed)
	if c.hasNamed && c.hasUnnamed && c.Selected != 0 {
		return Doubtf("%w", &DatabaseError{Named: c.Selected, Selected: c.Selected})
	}
	return nil
}

// AddAhead calls Add for the lines that arrive first. It consumes none.
func (c *DatabaseCheck) AddAhead(lines *Lines) error {
	lines.PeekFirst() // waits for them
	return lines.firstDoubt(func() error {
		line, _ := lines.Line() // The next read reports any error.
		return c.Add(line)
	})
}
