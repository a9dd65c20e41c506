package membership

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"
)

// memberlist makes room for what a message claims to hold, inflates what is
// compressed, and starts a goroutine for whoever wants a third node probed. So each
// message is looked at before memberlist gets it, and what no node of this program
// sends is dropped, also where there is a key: it is known to all clients.

const (
	// maxNodes is how many nodes a pool may have: a cluster of 1000, and as many that
	// come, or have gone and are not forgotten yet.
	maxNodes = 2000
	// maxState is the most bytes that memberlist says of one node: 131 for its name, 515
	// for its facts, 18 for its address, and 64 for all else with the names of the fields.
	maxState = 728
	// minState is the fewest: the names of the fields take 42.
	minState = 48
	// maxMessage is the size in bytes of the longest message on a stream, 1.4 MB: a
	// push/pull of maxNodes, and its header and encryption.
	maxMessage = maxNodes*maxState + 256
	// maxAnswer is that of the longest which is no push/pull.
	maxAnswer = 4 << 10
	// maxPacket is that of the longest packet. memberlist fills them up to 1400 bytes.
	maxPacket = 2 << 10
	// maxErrands is how many times a second this node probes others because a third one
	// asks for it. In a pool of maxNodes of which a third is down, it is asked twice.
	maxErrands = 100
)

// The messages of memberlist, by their first byte.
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

// errOdd is returned for messages that no node of this program sends.
var errOdd = errors.New("malformed gossip message")

// inspector looks at messages. It is safe for concurrent use.
type inspector struct {
	errands *rate.Limiter
	goodbye func(name string) // is called for a node that has announced its shutdown
}

func newInspector(goodbye func(name string)) *inspector {
	return &inspector{errands: rate.NewLimiter(maxErrands, maxErrands), goodbye: goodbye}
}

// packet returns an error for a packet that memberlist is not to get.
func (i *inspector) packet(body []byte) error {
	if len(body) > 5 && body[0] == crcMsg {
		body = body[5:]
	}
	if len(body) == 0 || body[0] != compoundMsg {
		return i.news(body)
	}
	// The number of parts, the length of each in two bytes, and the parts.
	if len(body) < 2 || len(body) < 2+2*int(body[1]) {
		return fmt.Errorf("truncated: %w", errOdd)
	}
	lengths, parts := body[2:2+2*int(body[1])], body[2+2*int(body[1]):]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		n := int(binary.BigEndian.Uint16(lengths))
		if n > len(parts) {
			return fmt.Errorf("truncated: %w", errOdd)
		}
		if err := i.news(parts[:n]); err != nil {
			return err
		}
		parts = parts[n:]
	}
	return nil
}

// news is packet for one that is not made of others.
func (i *inspector) news(body []byte) error {
	if len(body) == 0 {
		return fmt.Errorf("empty: %w", errOdd)
	}
	switch body[0] {
	case pingMsg, ackMsg, nackMsg, suspectMsg, aliveMsg:
		return nil
	case deadMsg:
		i.goodbyeInNews(body)
		return nil
	case indirectPingMsg:
		if i.errands.Allow() {
			return nil
		}
		return fmt.Errorf("more than %d indirect probe requests per second: %w", maxErrands, errOdd)
	}
	return fmt.Errorf("message of type %d in a packet: %w", body[0], errOdd)
}

// message returns an error for the message of a stream that memberlist is not to get.
func (i *inspector) message(body []byte) error {
	switch {
	case len(body) == 0:
		return fmt.Errorf("empty: %w", errOdd)
	case body[0] == pushPullMsg:
		i.goodbyesInState(body)
		return checkPushPull(body[1:])
	case body[0] != pingMsg && body[0] != ackMsg && body[0] != errorMsg:
		return fmt.Errorf("message of type %d on a stream: %w", body[0], errOdd)
	case len(body) > maxAnswer:
		return fmt.Errorf("message of type %d with %d bytes: %w", body[0], len(body), errOdd)
	}
	return nil
}

// checkPushPull compares what the header of a push/pull claims with what follows it.
func checkPushPull(body []byte) error {
	var claims struct { // as memberlist has them
		Nodes        int
		UserStateLen int
		Join         bool
	}
	d := codec.NewDecoderBytes(body, new(codec.MsgpackHandle))
	if err := d.Decode(&claims); err != nil {
		return fmt.Errorf("%w: %w", errOdd, err)
	}
	rest := len(body) - d.NumBytesRead()
	if claims.Nodes < 0 || claims.Nodes > min(maxNodes, rest/minState) || claims.UserStateLen != 0 {
		return fmt.Errorf("header claims %d nodes and %d extra bytes in a message of %d bytes: %w",
			claims.Nodes, claims.UserStateLen, rest, errOdd)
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
