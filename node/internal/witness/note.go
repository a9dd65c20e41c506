package witness

import (
	"strconv"
	"strings"
)

// note is what a node tells a peer in each handshake, control call and reply.
type note struct {
	own position // It is the sender's current position.
	// checked is the last of the sender's positions that the receiver has quoted and the sender has found in its history.
	checked position
	yours   position // It is what the sender remembers of the receiver.
	// firsthand says that the sender has learned yours in its current process, and not from its store.
	firsthand bool
}

func (n note) String() string {
	return strings.Join([]string{n.own.String(), n.checked.String(), n.yours.String(), strconv.FormatBool(n.firsthand)}, " ")
}

// parseNote returns false for anything but a note. It ignores further fields, which a later release may add.
func parseNote(text string) (note, bool) {
	var n note
	positions := []*position{&n.own, &n.checked, &n.yours}
	fields := strings.Fields(text)
	if len(fields) <= len(positions) {
		return note{}, false
	}
	for i, p := range positions {
		if p.UnmarshalText([]byte(fields[i])) != nil {
			return note{}, false
		}
	}
	n.firsthand = fields[len(positions)] == "true"
	return n, true
}

// supersedes reports whether the sender's position is known to descend from the one that the receiver remembers.
func (n note) supersedes(remembered position) bool {
	switch {
	case n.own == position{}:
		return false
	case n.own.sameRun(remembered):
		return n.own.count >= remembered.count
	}
	return remembered == position{} || remembered == n.checked
}
