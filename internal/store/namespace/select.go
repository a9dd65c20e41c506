package namespace

import "fmt"

// All selects every database in place of a database number.
const All = -1

// Select returns the databases that db selects, end excluded.
func Select(db int) (first, end ID, err error) {
	switch {
	case db == All:
		return 0, Databases, nil
	case db < 0 || db >= Databases:
		return 0, 0, fmt.Errorf("database %d does not exist: want 0 to %d", db, Databases-1)
	}
	return ID(db), ID(db) + 1, nil
}
