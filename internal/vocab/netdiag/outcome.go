// Package netdiag describes why a node cannot reach a seed or another node, and what an operator can
// do about it. The log, the status and the metrics all take their wording from here.
package netdiag

import (
	"crypto/tls"
	"errors"
	"net"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
)

// Outcome is the result of the latest attempt to contact an address. Its values travel between nodes.
type Outcome string

// The outcomes.
const (
	Untried      Outcome = ""
	Answered     Outcome = "answered"      // by the kind of node that was expected
	Unresolved   Outcome = "unresolved"    // the name has no address
	Refused      Outcome = "refused"       // nothing listens there
	Unreachable  Outcome = "unreachable"   // the connection timed out, or there is no route
	Silent       Outcome = "silent"        // the connection opened, but no answer came
	HTTPPort     Outcome = "http"          // an HTTP server answered
	PeerPort     Outcome = "peer"          // a node's peer listener answered
	RedisPort    Outcome = "redis"         // a Redis listener answered
	TLSPort      Outcome = "tls"           // a node's HTTP or peer listener asked for TLS
	OtherService Outcome = "other-service" // something unknown answered, or closed the connection
	OtherKey     Outcome = "other-key"     // a node with another token answered
	OtherNode    Outcome = "other-node"    // a node answered, but not the one that announced the address
	OtherVersion Outcome = "other-version" // a node with another gossip protocol answered

	BadCertificate Outcome = "certificate" // the TLS certificate has failed verification
	NoTLS          Outcome = "no-tls"      // the answer to a TLS handshake was not TLS
)

// OfDial returns the outcome that an error shows if it comes from opening a TCP or TLS connection, and
// otherwise Untried.
func OfDial(err error) Outcome {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return BadCertificate
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return NoTLS
	}
	failed, ok := errors.AsType[*net.OpError](err)
	if !ok || failed.Op != "dial" {
		return Untried
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return Unresolved
	}
	if oserr.ConnectionRefused(err) {
		return Refused
	}
	return Unreachable
}

// WrongPort reports whether something other than gossip listens at the address.
func (o Outcome) WrongPort() bool {
	return o == HTTPPort || o == PeerPort || o == RedisPort || o == TLSPort || o == OtherService
}

// Failed reports whether an attempt was made and did not reach the expected node.
func (o Outcome) Failed() bool { return o != Untried && o != Answered }

// Predicate completes a sentence whose subject is the address.
func (o Outcome) Predicate() string {
	switch o {
	case Untried:
		return "has not answered yet"
	case Answered:
		return "answers"
	case Unresolved:
		return "does not resolve"
	case Refused:
		return "refuses connections"
	case Unreachable:
		return "is unreachable"
	case Silent:
		return "accepts connections but does not answer"
	case HTTPPort:
		return "is an HTTP port, not a gossip port"
	case PeerPort:
		return "is a peer port, not a gossip port"
	case RedisPort:
		return "is a Redis port, not a gossip port"
	case TLSPort:
		return "is an HTTP or peer port, not a gossip port"
	case OtherService:
		return "is not a gossip port"
	case OtherKey:
		return "is a node with a different token"
	case OtherNode:
		return "leads to a different node"
	case OtherVersion:
		return "is a node with an incompatible version"
	case BadCertificate:
		return "presents a certificate that has expired or is not trusted"
	case NoTLS:
		return "does not use TLS"
	}
	return "cannot be used" // an outcome of a later release
}
