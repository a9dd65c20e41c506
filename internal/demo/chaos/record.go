package chaos

import (
	"fmt"
	"strconv"
	"time"
)

// state is what a write leaves under a key: its number, or nothing if it was a deletion. They are
// numbered together, from 1. The zero state is that of a key that was never written.
type state struct {
	number int
	stored bool
}

// value is what a read finds.
func (s state) value() string {
	if !s.stored {
		return ""
	}
	return strconv.Itoa(s.number)
}

// record is what the only writer of a key knows of it.
type record struct {
	acked state // what was acknowledged last, or read since
	tried state // what was tried last; it may be there or not while it is not acked
	// lingers is until when a try of the last write may be carried out late, over a newer write.
	lingers time.Time
	// doubtful says that a read has found a fault since the last acknowledged write. It is not
	// to be counted again.
	doubtful bool
}

// next returns the write that follows: after a value mostly another one, and after a deletion a value.
func (r *record) next(remove bool) state {
	return state{number: r.tried.number + 1, stored: !remove || !r.tried.stored}
}

// ack notes that the write that was tried last is acknowledged.
func (r *record) ack() { r.acked, r.doubtful = r.tried, false }

// judge returns what is wrong with what a read has found, "" where nothing is. Nothing was written
// while it was read.
func (r *record) judge(found string) string {
	switch {
	case r.doubtful, found == r.acked.value():
		return ""
	case found == r.tried.value():
		r.acked = r.tried // no later read may find less
		return ""
	}
	r.doubtful = true
	number, err := strconv.Atoi(found)
	switch {
	case found == "":
		return fmt.Sprintf("acknowledged write %d is missing", r.acked.number)
	case err != nil || number > r.tried.number:
		return fmt.Sprintf("read %.40q, which was never written", found)
	case !r.acked.stored:
		return fmt.Sprintf("write %d reappeared after an acknowledged delete", number)
	}
	return fmt.Sprintf("write %d was acknowledged, but the older write %d was read", r.acked.number, number)
}
