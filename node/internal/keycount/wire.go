package keycount

import (
	"context"
	"encoding/binary"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A replica's tallies are most of the cost of a count, so they travel in a compact form that has about a third of the
// size. For each tally, it has:
//
//	uvarint    how much partition*namespace.Databases+database has grown since the last tally
//	uvarint    Keys
//	uvarint    Expiring
//	4 bytes    Hash, little-endian

// countQuestion counts the keys of a replica.
const countQuestion peer.Question[replica.CountRequest, countAnswer] = "count"

// countAnswer has its tallies in Compact instead of Encoded.
type countAnswer struct {
	replica.CountAnswer
	Compact []byte `json:"compact,omitempty"`
}

// answerCount returns the counts of this node's replica.
func answerCount(ctx context.Context, r *replica.Replica, req replica.CountRequest) (countAnswer, error) {
	counts, err := r.Count(ctx, req)
	answer := countAnswer{CountAnswer: counts}
	answer.compact()
	return answer, err
}

// compact moves the tallies from Encoded to Compact.
func (a *countAnswer) compact() {
	out := make([]byte, 0, len(a.Encoded)/2)
	previous := 0
	a.Each(func(partition, db int, t census.Tally) {
		cell := partition*namespace.Databases + db
		out = binary.AppendUvarint(out, uint64(cell-previous))
		out = binary.AppendUvarint(out, uint64(t.Keys))
		out = binary.AppendUvarint(out, uint64(t.Expiring))
		out = binary.LittleEndian.AppendUint32(out, t.Hash)
		previous = cell
	})
	a.Compact = out
	a.Encoded = nil
}

// eachTally visits the tallies, and reports whether they are well-formed.
func (a *countAnswer) eachTally(visit func(partition, db int, t census.Tally)) bool {
	const hashBytes = 4
	var cell uint64
	for rest := a.Compact; len(rest) > 0; rest = rest[hashBytes:] {
		var fields [3]uint64
		for i := range fields {
			field, size := binary.Uvarint(rest)
			if size <= 0 || len(rest) < size+hashBytes {
				return false
			}
			fields[i] = field
			rest = rest[size:]
		}
		cell += fields[0]
		t := census.Tally{Keys: int32(fields[1]), Expiring: int32(fields[2]), Hash: binary.LittleEndian.Uint32(rest)}
		visit(int(cell/namespace.Databases), int(cell%namespace.Databases), t)
	}
	return true
}
