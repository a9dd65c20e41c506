package peer

import (
	"fmt"
	"net/http"
)

// headerWitness carries the note of [Identity.Witness], in requests and answers. Releases up to 0.6.0 ignore it.
const headerWitness = "Thunderdb-Witness"

// addNote adds the note for the peer with a storage ID.
func addNote(h http.Header, self *Identity, to uint64) {
	if note := self.Witness.Note(to); note != "" {
		h.Set(headerWitness, note)
	}
}

// receiveNote returns ErrUnavailable if this node's store is known to be an old copy.
func receiveNote(h http.Header, self *Identity) error {
	if err := self.Witness.Receive(header(h, headerFrom), storageOf(h, headerStorage), h.Get(headerWitness)); err != nil {
		return rolledBack(self, err)
	}
	return nil
}

func rolledBack(self *Identity, cause error) error {
	return fmt.Errorf("%w: %s has stopped serving: %w", ErrUnavailable, self.Name, cause)
}
