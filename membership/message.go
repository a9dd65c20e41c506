package membership

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"
)

// memberlist trusts its input: it allocates as much memory as a message declares, decompresses payloads, and
// starts a goroutine for every indirect probe request. The pool therefore validates each message first, and
// drops any that a ThunderDB node would not send. Encrypted gossip is validated too, because clients that have
// the cluster token can derive the key.

const (
	// maxNodes is the maximum size of a pool. It allows for 1000 members, plus 1000 nodes that are joining or
	// have recently left.
	maxNodes = 2000
	// maxState is the maximum size of one node's entry in a push/pull, in bytes: 131 for the name, 515 for the
	// metadata, 18 for the address, and 64 for the other fields and all field names.
	maxState = 728
	// minState is the minimum size of a node's entry, in bytes. The field names alone take 42.
	minState = 48
	// maxMessage is the maximum size of a TCP message, about 1.4 MB. It fits a push/pull of maxNodes nodes,
	// with its header and encryption overhead.
	maxMessage = maxNodes*maxState + 256
	// maxAnswer is the maximum size in bytes of a TCP message other than a push/pull.
	maxAnswer = 4 << 10
	// maxPacket is the maximum size of a UDP packet, in bytes. memberlist sends at most 1400.
	maxPacket = 2 << 10
	// maxIndirectProbes is the number of indirect probe requests that this node serves per second. Even in a
	// pool of maxNodes with a third of the nodes down, it receives only about two per second.
	maxIndirectProbes = 100
)

// These are memberlist's message types. The type is the first byte of a message.
const (
	pingMsg byte = iota
	indirectPingMsg
	ackMsg
	suspectMsg
	aliveMsg
	deadMsg
	pushPullMsg
	compoundMsg
	userMsg
	compressMsg
	encryptMsg
	nackMsg
	crcMsg
	errorMsg
)

// errMalformed is the error for a message that no ThunderDB node would send.
var errMalformed = errors.New("malformed gossip message")

// inspector validates incoming messages before memberlist sees them. It is safe for concurrent use.
type inspector struct {
	indirectProbes *rate.Limiter
	goodbye        func(name string) // is called for a node that has announced its shutdown
}

func newInspector(goodbye func(name string)) *inspector {
	return &inspector{indirectProbes: rate.NewLimiter(maxIndirectProbes, maxIndirectProbes), goodbye: goodbye}
}

// packet validates a UDP packet, and returns an error if it must be dropped.
func (i *inspector) packet(body []byte) error {
	if len(body) > 5 && body[0] == crcMsg {
		body = body[5:]
	}
	if len(body) == 0 || body[0] != compoundMsg {
		return i.packetPart(body)
	}
	// A compound message holds the number of parts, a two-byte length for each part, and then the parts.
	if len(body) < 2 || len(body) < 2+2*int(body[1]) {
		return fmt.Errorf("truncated: %w", errMalformed)
	}
	lengths := body[2 : 2+2*int(body[1])]
	parts := body[2+2*int(body[1]):]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		n := int(binary.BigEndian.Uint16(lengths))
		if n > len(parts) {
			return fmt.Errorf("truncated: %w", errMalformed)
		}
		if err := i.packetPart(parts[:n]); err != nil {
			return err
		}
		parts = parts[n:]
	}
	return nil
}

// packetPart validates a single, non-compound message from a UDP packet.
func (i *inspector) packetPart(body []byte) error {
	if len(body) == 0 {
		return fmt.Errorf("empty: %w", errMalformed)
	}
	switch body[0] {
	case pingMsg, ackMsg, nackMsg, suspectMsg, aliveMsg:
		return nil
	case deadMsg:
		i.goodbyeInNews(body)
		return nil
	case indirectPingMsg:
		if i.indirectProbes.Allow() {
			return nil
		}
		return fmt.Errorf("more than %d indirect probe requests per second: %w", maxIndirectProbes, errMalformed)
	}
	return fmt.Errorf("message of type %d in a packet: %w", body[0], errMalformed)
}

// message validates a message received over TCP, and returns an error if it must be dropped.
func (i *inspector) message(body []byte) error {
	switch {
	case len(body) == 0:
		return fmt.Errorf("empty: %w", errMalformed)
	case body[0] == pushPullMsg:
		i.goodbyesInState(body)
		return checkPushPull(body[1:])
	case body[0] != pingMsg && body[0] != ackMsg && body[0] != errorMsg:
		return fmt.Errorf("message of type %d on a stream: %w", body[0], errMalformed)
	case len(body) > maxAnswer:
		return fmt.Errorf("message of type %d with %d bytes: %w", body[0], len(body), errMalformed)
	}
	return nil
}

// checkPushPull checks that the sizes declared in a push/pull header are plausible for the message's length.
func checkPushPull(body []byte) error {
	var claims struct { // The fields match memberlist's header.
		Nodes        int
		UserStateLen int
		Join         bool
	}
	d := codec.NewDecoderBytes(body, new(codec.MsgpackHandle))
	if err := d.Decode(&claims); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	rest := len(body) - d.NumBytesRead()
	if claims.Nodes < 0 || claims.Nodes > min(maxNodes, rest/minState) || claims.UserStateLen != 0 {
		return fmt.Errorf("header claims %d nodes and %d extra bytes in a message of %d bytes: %w",
			claims.Nodes, claims.UserStateLen, rest, errMalformed)
	}
	return nil
}

// listedNode is a node in a push/pull. The fields are memberlist's.
type listedNode struct {
	Name       string
	Addr, Meta []byte
	Port       uint16
	State      memberlist.NodeStateType
}

// listedNodes returns the nodes of a valid push/pull, and nil for any other message.
func listedNodes(body []byte) []listedNode {
	if len(body) == 0 || body[0] != pushPullMsg || checkPushPull(body[1:]) != nil {
		return nil
	}
	decoder := codec.NewDecoderBytes(body[1:], new(codec.MsgpackHandle))
	var header struct{ Nodes int }
	if err := decoder.Decode(&header); err != nil {
		return nil
	}
	nodes := make([]listedNode, header.Nodes)
	for i := range nodes {
		if err := decoder.Decode(&nodes[i]); err != nil {
			return nil
		}
	}
	return nodes
}
