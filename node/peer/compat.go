package peer

import (
	"crypto/rand"
	"net/http"
	"strings"
)

// Releases up to 0.13.0 cannot encrypt a connection without certificates, so connections with them stay in plaintext.
//
// Later releases say that they can, with a prefix in their challenge. The proofs of all releases cover both challenges,
// so only a holder of the secret can add or remove a prefix. Each handshake decides from these alone. It
// therefore does not matter what a node ran before, or what gossip says about it.

// canEncrypt is the prefix. The challenges of earlier releases have only capital letters and digits.
const canEncrypt = "tls-"

// newChallenge returns a random challenge.
func newChallenge() string { return canEncrypt + rand.Text() }

// needsPlaintext reports whether a hello, or the answer to one, is from a release that cannot encrypt. The caller must
// verify a proof that covers h before it sends or serves any data.
func needsPlaintext(h http.Header) bool {
	return !strings.HasPrefix(h.Get(headerChallenge), canEncrypt)
}
