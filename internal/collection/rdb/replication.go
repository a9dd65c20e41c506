package rdb

import (
	"io"
	"strconv"
)

// NoDatabase is the result of [StreamDatabase] for a file that names none.
const NoDatabase = -1

// StreamDatabase returns the database that is selected in the replication stream after a snapshot. A replica
// forwards its master's stream unchanged, so that stream need not start with SELECT. It reads only the start
// of the file, and leaves errors to [ReadFile].
func StreamDatabase(in io.Reader) int {
	r := fileReader{decoder: decoder{in: in, buf: make([]byte, 0, bufferSize)}}
	r.header()
	for r.byte() == opAux && r.ok() {
		name := string(r.string())
		db, err := strconv.ParseUint(string(r.string()), 10, 31)
		if name == "repl-stream-db" && err == nil {
			return int(db)
		}
	}
	return NoDatabase
}
