package chaos

import (
	"fmt"
	"strconv"
	"time"
)

// state is the state of a key after a write. Puts and deletes share one sequence of numbers, starting at 1, and
// stored is false after a delete. The zero state means that the key was never written.
type state struct {
	number int
	stored bool
}

// value returns the value that a read should find, or "" if the key should be absent.
func (s state) value() string {
	if !s.stored {
		return ""
	}
	return strconv.Itoa(s.number)
}

// record tracks the expected state of a key for its only writer.
type record struct {
	acked state // the last write that was acknowledged or observed by a read
	tried state // the last write attempted, which may or may not be visible until it is acknowledged
	// lingers is the time until which a failed attempt may still take effect and overwrite a newer write.
	lingers time.Time
	// doubtful is set if a read has found a fault since the last acknowledged write, so that the fault is
	// counted only once.
	doubtful bool
}

// next returns the key's next write. That is a delete if remove is set and the last write was a put, and a put
// otherwise.
func (r *record) next(remove bool) state {
	return state{number: r.tried.number + 1, stored: !remove || !r.tried.stored}
}

// ack marks the last attempted write as acknowledged.
func (r *record) ack() {
	r.acked = r.tried
	r.doubtful = false
}

// checkRead checks the value that a read has found, and returns a description of the violation, or "" if there is
// none. The read must not have overlapped with a write.
func (r *record) checkRead(found string) string {
	switch {
	case r.doubtful, found == r.acked.value():
		return ""
	case found == r.tried.value():
		r.acked = r.tried // Later reads must not return an older state.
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
