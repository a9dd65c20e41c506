package migrate

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/hyperloglog"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
)

// expiryTolerance, in milliseconds, allows for sources before Redis 7, which report only relative times.
const expiryTolerance = 1000

// digest summarizes a value regardless of its encoding and, except in a list, the order of its elements.
// The zero value stands for a missing key. The fields are exported for encoding/gob.
type digest struct {
	Type     collection.Type // It is collection.Unknown for a value that could not be read.
	Elements uint64
	Sum      [sha256.Size]byte
	Expires  int64
}

// add includes an element, unless it has expired by now.
func (d *digest) add(e collection.Element, now int64) {
	if e.Expires != 0 && e.Expires <= now {
		return
	}
	var position uint64
	switch d.Type {
	case collection.List:
		position = d.Elements
	case collection.String:
		e.Name = canonicalString(e.Name)
	case collection.Stream:
		// Redis does not replicate idle consumers, or all changes to these times and counters.
		switch r := stream.Decode(e).(type) {
		case stream.Consumer:
			return
		case stream.Group:
			e = stream.Group{Name: r.Name, LastID: r.LastID}.Element()
		case stream.Pending:
			e = stream.Pending{Group: r.Group, Consumer: r.Consumer, ID: r.ID}.Element()
		case stream.Meta: // Redis 6 has no other counters.
			e = stream.Meta{LastID: r.LastID}.Element()
		}
	}
	if e.Score == 0 {
		e.Score = 0 // Only some encodings keep the sign of zero.
	}
	header := make([]byte, 0, 32)
	for _, n := range []uint64{position, uint64(len(e.Name)), math.Float64bits(e.Score), uint64(e.Expires)} {
		header = binary.BigEndian.AppendUint64(header, n)
	}
	hash := sha256.New()
	hash.Write(header)
	hash.Write(e.Name)
	hash.Write(e.Value)
	subtle.XORBytes(d.Sum[:], d.Sum[:], hash.Sum(nil))
	d.Elements++
}

// canonicalString returns the same bytes for HyperLogLogs that differ only in encoding or cached count.
func canonicalString(value []byte) []byte {
	if !bytes.HasPrefix(value, []byte("HYLL")) {
		return value
	}
	var sketch hyperloglog.Sketch
	const denseBytes = 16 + 16384*6/8
	emptyDense := make([]byte, denseBytes) // Merging it selects the dense encoding.
	copy(emptyDense, "HYLL")
	if sketch.Merge(value) != nil || sketch.Merge(emptyDense) != nil {
		return value
	}
	return sketch.Encode()
}

func (d digest) exists(now int64) bool { return d.Elements > 0 && (d.Expires == 0 || d.Expires > now) }

// difference says how a key differs between the two sides, or returns "".
func difference(source, target digest, now int64) string {
	switch {
	case !source.exists(now) && !target.exists(now):
		return ""
	case source.Type == collection.Unknown && source.exists(now):
		return "the source's value cannot be read; --dry-run says why"
	case !target.exists(now):
		return "missing in the cluster"
	case !source.exists(now):
		return "only in the cluster"
	case source.Type != target.Type:
		return "a " + source.Type.String() + " in the source, but a " + target.Type.String() + " in the cluster"
	case source.Sum != target.Sum:
		return "the values differ"
	case max(source.Expires-target.Expires, target.Expires-source.Expires) > expiryTolerance:
		return "the TTLs differ"
	}
	return ""
}
