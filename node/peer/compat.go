package peer

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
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

// explainRefusedOrder replaces the error with which 0.13.0 answers a scan ByKeyDescending. That release calls the
// request malformed, and has no error code for that. Any other error is returned as it is.
func (c *Client) explainRefusedOrder(order ScanOrder, err error) error {
	remote, isRemote := errors.AsType[*remoteError](err)
	if order == ByKeyDescending && isRemote && remote.text == errMalformed.Error() {
		return noReverseError{member: c.name}
	}
	return err
}

// noReverseError is the error for a member that cannot scan ByKeyDescending. It matches feature.ErrDisabled, because
// retrying does not help before an upgrade.
type noReverseError struct{ member string }

func (e noReverseError) Error() string {
	return fmt.Sprintf("%s: the member runs 0.13.0, which cannot list keys in reverse; upgrade it", e.member)
}

func (noReverseError) Unwrap() error { return feature.ErrDisabled }

// Release 0.13.0 lacks the lane Scans. Later releases announce it in their answers to scans over HTTP, and a client uses it
// only after that. A peer that was rolled back refuses the lane once, and that scan is repeated over HTTP.
const headerScanLane = "Thunderdb-Scans"

func announceScanLane(h http.Header) { h.Set(headerScanLane, "1") }

// learnScanLane notes whether the answer to a request for path announces the lane.
func (c *Client) learnScanLane(path string, h http.Header) {
	if path == pathScan {
		c.hasScanLane.Store(h.Get(headerScanLane) != "")
	}
}
