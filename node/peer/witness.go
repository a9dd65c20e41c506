package peer

import (
	"fmt"
	"net/http"
)

// headerWitness carries the note with which [Identity.Witness] detects a rolled-back store, in requests and
// responses.
const headerWitness = "Thunderdb-Witness"

// addNote adds to h the witness note for the peer whose storage ID is to.
func addNote(h http.Header, self *Identity, to uint64) {
	if note := self.Witness.Note(to); note != "" {
		h.Set(headerWitness, note)
	}
}

// receiveNote passes the peer's note in h to the witness. It returns ErrUnavailable if this node's store is known
// to have been rolled back.
func receiveNote(h http.Header, self *Identity) error {
	if err := self.Witness.Receive(header(h, headerFrom), storageOf(h, headerStorage), h.Get(headerWitness)); err != nil {
		return rolledBack(self, err)
	}
	return nil
}

func rolledBack(self *Identity, cause error) error {
	return fmt.Errorf("%w: %s has stopped serving: %w", ErrUnavailable, self.Name, cause)
}
