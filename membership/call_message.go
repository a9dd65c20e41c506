package membership

import (
	"encoding/json"
	"net/netip"
	"slices"
)

// callMessage is a call or its reply; see call.go. On the wire it is JSON after a memberlist message
// without fields, so that releases which know no calls ignore it.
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

// encode returns the message behind a memberlist message of the given type.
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

// invalid reports whether no node could have this name and address.
func (k knownPeer) invalid() bool {
	_, err := netip.ParseAddrPort(k.Gossip)
	return err != nil || CheckName(k.Name) != nil
}
