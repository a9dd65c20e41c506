package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrForeign is the error for a peer that belongs to another cluster. [Pool.Run] logs it instead of returning
// it, because the seed may still be corrected.
var ErrForeign = errors.New("node of another cluster")

// errBadStamp is the error for a packet or stream that does not start with a valid ThunderDB gossip header.
var errBadStamp = errors.New("not ThunderDB gossip")

// ErrKey is the error for a peer whose gossip key is not in the [Keyring], or that uses no key although one is
// required. [Pool.Run] returns it if a node without a ring finds only such peers, because the node must not
// conclude that it is alone.
var ErrKey = errors.New("node with a different gossip key")

// stamp is the header at the start of every packet, and of each direction of a stream. It consists of one byte
// each for the magic number, version, flags and length of the cluster ID, followed by the key's fingerprint,
// the sender's boot ID (8 bytes, big endian) and the cluster ID.
//
// The header lets the transport drop messages with a different cluster ID or key before memberlist sees them.
// memberlist's delegates could reject another cluster's nodes, but not its reports of dead nodes, whose names
// may also exist in this cluster.
type stamp struct {
	key     keyMark
	boot    uint64 // the sender's NodeMeta.Boot
	cluster string // the sender's NodeMeta.Cluster
	asks    bool   // whether the sender has no cluster, and offers itself to this seed; see Pool.offersItself
	member  bool   // whether the sender is a ring member, or answers as one; see Pool.vouchesForCluster
}

const (
	stampMagic   = 0xdb
	stampVersion = 4
	stampHead    = 4 + len(keyMark{}) + 8 // size of the fixed part, which precedes the cluster ID
)

// These are the bits of the header's flags byte.
const (
	stampAsks = 1 << iota
	stampMember
)

// MaxCluster is the maximum length of a cluster ID, in bytes.
const MaxCluster = 64

// append appends the encoded header to dst.
func (s *stamp) append(dst []byte) []byte {
	var flags byte
	if s.asks {
		flags |= stampAsks
	}
	if s.member {
		flags |= stampMember
	}
	dst = append(dst, stampMagic, stampVersion, flags, byte(len(s.cluster)))
	dst = append(dst, s.key[:]...)
	dst = binary.BigEndian.AppendUint64(dst, s.boot)
	return append(dst, s.cluster...)
}

// cutStamp splits a packet into its header and payload. The error wraps errBadStamp.
func cutStamp(packet []byte) (s stamp, rest []byte, err error) {
	if len(packet) < stampHead {
		return s, nil, fmt.Errorf("packet of %d bytes: %w", len(packet), errBadStamp)
	}
	n, err := s.begin(packet)
	if err != nil {
		return s, nil, err
	}
	rest = packet[stampHead:]
	if n > len(rest) {
		return s, nil, fmt.Errorf("truncated gossip header: %w", errBadStamp)
	}
	s.cluster = string(rest[:n])
	return s, rest[n:], nil
}

// readStamp reads a header from a stream. It returns errBadStamp for an invalid header, or the reader's error.
func readStamp(r io.Reader) (s stamp, err error) {
	var buf [stampHead + MaxCluster]byte
	if _, err := io.ReadFull(r, buf[:stampHead]); err != nil {
		return s, err
	}
	n, err := s.begin(buf[:])
	if err != nil {
		return s, err
	}
	rest := buf[stampHead : stampHead+n]
	if _, err := io.ReadFull(r, rest); err != nil {
		return s, err
	}
	s.cluster = string(rest)
	return s, nil
}

// begin decodes the fixed part of a header, and returns the length of the cluster ID that follows.
func (s *stamp) begin(head []byte) (int, error) {
	n := int(head[3])
	if head[0] == stampMagic && head[1] != stampVersion {
		return 0, protocolError(head[1])
	}
	if head[0] != stampMagic || head[2] > stampAsks|stampMember || n > MaxCluster {
		return 0, fmt.Errorf("begins with % x: %w", head[:4], errBadStamp)
	}
	s.asks = head[2]&stampAsks != 0
	s.member = head[2]&stampMember != 0
	s.boot = binary.BigEndian.Uint64(head[4+copy(s.key[:], head[4:]):])
	return n, nil
}
