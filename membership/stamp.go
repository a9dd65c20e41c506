package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrForeign is what contact with a node of another cluster ends with. It is
// logged; Run does not return it, for the seed may be put right.
var ErrForeign = errors.New("node of another cluster")

// errBadStamp is returned for packets and streams that no node of this program
// sent.
var errBadStamp = errors.New("not ThunderDB gossip")

// ErrKey is what contact with a node ends with whose key is not in the Keyring, or that
// has none where this one has. Run returns it where a node that is in no ring finds
// nobody else to join: it must not take those for silent that it cannot understand.
var ErrKey = errors.New("node with a different gossip key")

// stamp is what every packet, and each direction of a stream, begins with: two
// constant bytes, flags in one, the length of the cluster in one, the mark of the key,
// the sender's boot (8 bytes, big endian), and the cluster. What comes from another
// cluster, or has another key, is dropped at the door: memberlist's own delegates could
// refuse its nodes, but not its news that a node of some name, which we may have too,
// is dead.
type stamp struct {
	key     keyMark
	boot    uint64 // see NodeMeta
	cluster string // whom the sender belongs to, and means; see NodeMeta
	asks    bool   // the sender knows no cluster, and this is one of its seeds
	member  bool   // see NodeMeta and Pool.vouchesForCluster
}

const (
	stampMagic   = 0xdb
	stampVersion = 4
	stampHead    = 4 + len(keyMark{}) + 8 // bytes before the cluster
)

// The flags of a stamp.
const (
	stampAsks = 1 << iota
	stampMember
)

// MaxCluster is how many bytes the identity of a cluster has at most.
const MaxCluster = 64

// append appends the stamp to dst.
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

// cutStamp returns the stamp of a packet and what follows it. The error is
// errBadStamp.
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

// readStamp takes a stamp off a stream. The error is errBadStamp or the
// stream's.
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

// begin reads the head of a stamp, and returns the length of the cluster.
func (s *stamp) begin(head []byte) (int, error) {
	n := int(head[3])
	if head[0] == stampMagic && head[1] != stampVersion {
		return 0, protocolError(head[1])
	}
	if head[0] != stampMagic || head[2] > stampAsks|stampMember || n > MaxCluster {
		return 0, fmt.Errorf("begins with % x: %w", head[:4], errBadStamp)
	}
	s.asks, s.member = head[2]&stampAsks != 0, head[2]&stampMember != 0
	s.boot = binary.BigEndian.Uint64(head[4+copy(s.key[:], head[4:]):])
	return n, nil
}
