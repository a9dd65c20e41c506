package membership

import (
	"encoding/json"
	"net/netip"
	"slices"
)

// callMessage is an invitation to rejoin a cluster, or the reply to one; see call.go. It is encoded as JSON
// appended to an empty memberlist message, which memberlist itself ignores.
type callMessage struct {
	From knownPeer `json:"from"`
	To   knownPeer `json:"to"`
	// Absent lists nodes without seeds that the receiver should call too.
	Absent []firstNode `json:"absent,omitempty"`
	// Split, in a reply, means that the node which was called is in another cluster.
	Split bool `json:"split,omitempty"`
}

// emptyMap is a map without elements in MessagePack.
const emptyMap = 0x80

// encode returns an empty memberlist message of the given type, followed by m as JSON.
func (m *callMessage) encode(kind byte) []byte {
	text, _ := json.Marshal(m) // Strings and booleans always encode.
	return append([]byte{kind, emptyMap}, text...)
}

// decodeCall returns the call in a packet or stream, and false if there is no valid one.
func decodeCall(body []byte) (callMessage, bool) {
	if len(body) <= 2 || len(body) > maxAnswer {
		return callMessage{}, false
	}
	carriesCalls := body[0] == pingMsg || body[0] == ackMsg || body[0] == nackMsg
	if !carriesCalls || body[1] != emptyMap {
		return callMessage{}, false
	}
	var m callMessage
	if err := json.Unmarshal(body[2:], &m); err != nil {
		return callMessage{}, false
	}
	if m.From.invalid() || m.To.invalid() || slices.ContainsFunc(m.Absent, firstNode.invalid) {
		return callMessage{}, false
	}
	return m, true
}

// invalid reports whether the name or the address is malformed.
func (k knownPeer) invalid() bool {
	_, err := netip.ParseAddrPort(k.Gossip)
	return err != nil || CheckName(k.Name) != nil
}
