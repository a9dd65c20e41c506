package peer

import (
	"fmt"
	"net/http"
	"strconv"
)

// Every request and reply states the highest feature level that its sender supports. Each side
// refuses a peer below the level that it requires, so the frames and control calls of an enabled
// level never reach a build that would misread them. A missing header means level 0.
const headerLevel = "Thunderdb-Level"

// levelOf returns the feature level that the sender of h supports.
func levelOf(h http.Header) uint32 {
	level, err := strconv.ParseUint(h.Get(headerLevel), 10, 32)
	if err != nil {
		return 0
	}
	return uint32(level)
}

// acceptsLevel returns ErrForeign if level, the highest that the peer supports, is below the feature level that
// this node requires, or if the peer's release is obsolete.
func (id *Identity) acceptsLevel(peer string, level uint32) error {
	if required := id.Levels().Required; level < required {
		return fmt.Errorf("%w: the cluster requires feature level %d, and the version on %s supports %d: upgrade it",
			ErrForeign, required, peer, level)
	}
	if id.Obsolete != nil && id.Obsolete(peer) {
		return fmt.Errorf("%w: the version on %s is more than one release older: upgrade it", ErrForeign, peer)
	}
	return nil
}
