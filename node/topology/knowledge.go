package topology

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// A record has a kilobyte for each ten members, and members talk several times in each change. So
// a member gets a record once:
//
//  1. It gets the record when it is asked to accept it.
//  2. Other messages only name records. A record that is named is decided. An acceptor sees by
//     the digest whether it is the one that it has accepted.
//  3. A node that lacks a record says what it has, and is sent the rest.
//  4. A node that has the previous version gets only the difference (compact.go).

// Knowledge is what one keeper tells another.
type Knowledge struct {
	Storage uint64 `json:"storage,string"` // of the sender
	Cache   bool   `json:"cache,omitempty"`
	// Named, and then Records or Deltas, are the versions that are live for the sender. Each may be empty.
	Named    versions            `json:"named,omitzero"`
	Records  []ring.Record       `json:"records,omitempty"`
	Deltas   []delta             `json:"deltas,omitempty"`
	Accepted string              `json:"accepted,omitempty"` // the digest of what it has accepted as the next record
	Progress map[uint64]Progress `json:"numbers,omitempty"`
	Runs     []byte              `json:"runs,omitempty"` // more progress: of the newest version's members
	Clock    uint64              `json:"clock"`          // its highest reading so far
	// Brief says that Progress is that of the sender and the receiver alone, and that the answer
	// may be so, too. Who was refused needs that of all, to see that reads have moved on.
	Brief bool `json:"brief,omitempty"`
	// Lacks says that the sender does not have the records that were named to it, and has
	// learned nothing.
	Lacks bool `json:"lacks,omitempty"`
	// Held says that the sender must not be admitted yet: see HoldLeftovers.
	Held bool `json:"held,omitempty"`
	// Merging is [State.Merging] of the sender.
	Merging bool `json:"merging,omitempty"`

	compact bool   // see Keeper.compacts
	digest  string // of the last of Records, if it is known
}

// versions names the records of consecutive ring versions.
type versions struct {
	Cluster string `json:"cluster"` // that the last one is of
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	// Digest is that of the last one. Older software sends none, and cannot take records beside
	// named ones.
	Digest string `json:"digest,omitempty"`
}

// digest tells a record from others that were proposed for its version. It is "" for nil.
func digest(r *ring.Record) string {
	if r == nil {
		return ""
	}
	sum := sha256.New()
	_ = json.NewEncoder(sum).Encode(r) // neither a record nor a hash makes it fail
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// version returns the newest ring version in it, 0 if there is none.
func (in *Knowledge) version() uint64 {
	if len(in.Records) == 0 {
		return in.Named.To + uint64(len(in.Deltas))
	}
	return in.Records[len(in.Records)-1].Version
}

// between returns the same with the progress of two members alone. It comes before naming.
func (in Knowledge) between(a, b uint64) Knowledge {
	in.Progress, in.Brief = map[uint64]Progress{a: in.Progress[a], b: in.Progress[b]}, true
	return in
}

// named returns the same for a node that has the records.
func (in Knowledge) named() Knowledge { return in.naming(len(in.Records)) }

// naming returns the form that is sent to a node that has the first n records. None is named yet.
func (in Knowledge) naming(n int) Knowledge {
	if in.compact && !in.Brief && len(in.Records) > 0 {
		in = in.withRuns(in.Records[len(in.Records)-1].Members)
	}
	if n == 0 {
		return in
	}
	last := &in.Records[n-1]
	if n < len(in.Records) || in.digest == "" {
		in.digest = digest(last)
	}
	in.Named = versions{Cluster: last.Cluster, From: in.Records[0].Version, To: last.Version, Digest: in.digest}
	in.Records = in.Records[n:]
	if in.compact {
		return in.withDeltas(last)
	}
	return in
}

// beyond returns the same with those records named that another node has said it has.
func (in Knowledge) beyond(said *Knowledge) Knowledge {
	for n := len(in.Records); n > 0; n-- {
		if d := digest(&in.Records[n-1]); d == said.Named.Digest || d == said.Accepted {
			return in.naming(n)
		}
	}
	return in.naming(0)
}

// errLacks is returned if one node has only named records that the other does not have.
var errLacks = errors.New("the request refers to unknown ring versions")

// recordsOf returns the records that another node names and tells, without named ones that were
// dropped here. A version has one record in a cluster, so its own are as good.
func (h *hardState) recordsOf(in *Knowledge) ([]ring.Record, error) {
	named, known := in.Named, hardState{Records: h.Records}
	if accepted := h.Vote.Record; accepted != nil && named.To == h.hi()+1 && named.Digest == digest(accepted) {
		known.Records = append(slices.Clone(h.Records), *accepted)
	}
	var records []ring.Record
	last := known.record(named.To)
	switch {
	case named == versions{}, named.To < h.lo() && follows(named.Cluster, h.newest().Cluster) && len(in.Deltas) == 0:
		return in.Records, nil
	case last != nil && last.Cluster == named.Cluster && named.From <= named.To:
		records = slices.Concat(known.Records[max(named.From, h.lo())-h.lo():named.To-h.lo()+1], in.Records)
	default:
		return nil, errLacks
	}
	for _, d := range in.Deltas {
		r, err := d.apply(&records[len(records)-1])
		if err != nil {
			return nil, err
		}
		records = append(records, *r)
	}
	return records, nil
}
