package attempt

import (
	"encoding/binary"
	"errors"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/kv"
)

// A trace is the Tag of a kv.Apply:
//
//	kind (1 byte), and for Derived and Restamp the base version (16 bytes)
//	for each operation with a ticket: its ID (8 bytes), the outcome's length (uvarint), the outcome
//
// An outcome is a byte of flags, and kv.Result.Expired (8 bytes) if they say so. Unless the write is
// plain, the result's version (16 bytes), expiry (uvarint), content type (after its length) and value follow.
// A plain write that a later one has replaced within the same entry has only its own version there.

// Kind says how an entry came about. The numbers are part of the peer protocol.
type Kind uint8

const (
	// Copy is an entry that arrived without a trace, as from a repair.
	Copy Kind = iota
	// Plain is a write that ignores what the key held.
	Plain
	// PlainLatest is Plain with a version above anything that its coordinator held of the key.
	PlainLatest
	// Derived was computed from the base version, in a CASPaxos round.
	Derived
	// Restamp is the base version's content under a new version.
	Restamp
)

// Recovered is the Tag of an entry from a recovered store, which GC thresholds do not reject.
// It is not a trace: the entry counts as a Copy.
const Recovered = "\xff"

// Headroom is the Tag of a repair for an urgent collection. A full store takes it into its reserve,
// and a former replica refuses it. It is no trace either.
const Headroom = "\xfe"

// Chosen is the Tag of a repair whose entry a majority holds, which promise floors do not reject.
// It is no trace either.
const Chosen = "\xfd"

func (k Kind) hasBase() bool { return k == Derived || k == Restamp }

const (
	outcomeExisted = 1 << iota
	outcomeDeleted
	outcomePrecondition
	outcomeRefused // the value is the refusal's text
	outcomeOmitted // the result did not fit
	outcomeExpired // see kv.Result.Expired
	// outcomeReplaced always comes with outcomeOmitted.
	outcomeReplaced
	// outcomeAboveMajority marks a plain write whose version is above all that a majority held of the key after
	// the write began.
	outcomeAboveMajority
)

// maxTrace is the size in bytes above which a trace omits results.
const maxTrace = 64 << 10

// MaxPlainTrace is the most bytes that AppendPlain appends.
const MaxPlainTrace = 19

// AppendPlain appends the trace of a plain write to dst. aboveMajority says that the coordinator read a
// majority for this write, and chose a version above all answers.
func AppendPlain(dst []byte, kind Kind, op *kv.Op, r *kv.Result, aboveMajority bool) []byte {
	dst = append(dst, byte(kind))
	if t, ok := TicketOf(op); ok {
		dst = append(binary.BigEndian.AppendUint64(dst, t.ID), 1+flag(r.Expired != 0, 8))
		dst = appendFlags(dst, plainFlags(r, aboveMajority), r)
	}
	return dst
}

// MaxReplacedOutcome is the most bytes that AppendReplaced appends.
const MaxReplacedOutcome = 34

// AppendReplaced adds to a trace from AppendPlain the result of an earlier plain write of the key. That
// write has no entry of its own, and takes effect with this one.
func AppendReplaced(trace []byte, op *kv.Op, r *kv.Result, aboveMajority bool) []byte {
	t, ok := TicketOf(op)
	if !ok {
		return trace
	}
	trace = binary.BigEndian.AppendUint64(trace, t.ID)
	trace = append(trace, 1+flag(r.Expired != 0, 8)+16)
	trace = appendFlags(trace, plainFlags(r, aboveMajority)|outcomeReplaced|outcomeOmitted, r)
	return appendVersion(trace, r.Entry.Version)
}

func plainFlags(r *kv.Result, aboveMajority bool) byte {
	return flag(r.Existed, outcomeExisted) | flag(aboveMajority, outcomeAboveMajority)
}

func appendFlags(dst []byte, flags byte, r *kv.Result) []byte {
	if r.Expired == 0 {
		return append(dst, flags)
	}
	return binary.BigEndian.AppendUint64(append(dst, flags|outcomeExpired), uint64(r.Expired))
}

// NewTrace starts the trace of an entry of kind Derived or Restamp.
func NewTrace(kind Kind, base kv.Version) []byte {
	return appendVersion(append(make([]byte, 0, 96), byte(kind)), base)
}

// AppendOutcome adds an operation's result to a trace from NewTrace. It leaves out operations
// that have no ticket or have failed: these changed nothing, and can run again.
func AppendOutcome(trace []byte, op *kv.Op, r *kv.Result) []byte {
	t, ok := TicketOf(op)
	flags := flag(r.Existed, outcomeExisted) | flag(r.Entry.Deleted, outcomeDeleted)
	value := r.Entry.Value
	switch {
	case !ok:
		return trace
	case r.Err == nil:
	case errors.Is(r.Err, kv.ErrPrecondition):
		flags |= outcomePrecondition
	case errors.Is(r.Err, kv.ErrRefused):
		flags = outcomeRefused
		value = []byte(r.Err.Error())
	default:
		return trace
	}
	if len(trace)+len(value) > maxTrace {
		flags = outcomeOmitted
		value = nil
	}
	head := appendVersion(appendFlags(make([]byte, 0, 64), flags, r), r.Entry.Version)
	head = binary.AppendUvarint(head, uint64(r.Entry.Expires))
	head = append(binary.AppendUvarint(head, uint64(len(r.Entry.ContentType))), r.Entry.ContentType...)
	trace = binary.AppendUvarint(binary.BigEndian.AppendUint64(trace, t.ID), uint64(len(head)+len(value)))
	return append(append(trace, head...), value...)
}

// parseTrace fills a record from a trace, with the outcomes of the wanted tickets only. A
// malformed trace counts as none.
func (r *Record) parseTrace(trace []byte, wanted map[uint64]bool) {
	in := wire.Reader{Rest: trace}
	parsed := *r
	parsed.Kind = Kind(in.Byte())
	if parsed.Kind.hasBase() {
		parsed.Base = readVersion(&in)
	}
	parsed.Ticketed = len(in.Rest) > 0
	for len(in.Rest) > 0 {
		id := in.Uint64()
		outcome := in.Bytes()
		if wanted[id] {
			if parsed.Outcomes == nil {
				parsed.Outcomes = map[uint64][]byte{}
			}
			parsed.Outcomes[id] = outcome
		}
	}
	if !in.Failed && parsed.Kind <= Restamp {
		*r = parsed
	}
}

// isAboveMajority reports whether an operation's outcome in this record has outcomeAboveMajority.
func (r *Record) isAboveMajority(id uint64) bool {
	in := wire.Reader{Rest: r.Outcomes[id]}
	return in.Byte()&outcomeAboveMajority != 0
}

// result decodes the result that an operation had in this record, and reports whether it is there.
func (r *Record) result(op *kv.Op, id uint64) (kv.Result, bool) {
	in := wire.Reader{Rest: r.Outcomes[id]}
	flags := in.Byte()
	result := kv.Result{Existed: flags&outcomeExisted != 0, Entry: kv.Entry{Key: op.Key, Version: r.Version}}
	if flags&outcomeExpired != 0 {
		result.Expired = int64(in.Uint64())
	}
	if flags&outcomeReplaced != 0 {
		result.Entry.Version = readVersion(&in)
		flags &^= outcomeOmitted
	}
	switch e := &result.Entry; {
	case r.Kind.hasBase():
		e.Version = readVersion(&in)
		e.Expires = int64(in.Uvarint())
		e.ContentType = string(in.Bytes())
		e.Deleted = flags&outcomeDeleted != 0
		e.Value = in.Rest
	case op.Verb == kv.Delete:
		e.Deleted = true
	default:
		e.Expires = op.Expires
		e.ContentType = op.ContentType
	}
	if flags&outcomePrecondition != 0 {
		result.Err = kv.ErrPrecondition
	} else if flags&outcomeRefused != 0 {
		result = kv.Result{Err: kv.Refusal(in.Rest)}
	}
	return result, !in.Failed && flags&outcomeOmitted == 0
}

func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

func appendVersion(dst []byte, v kv.Version) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, v.Time), v.Node)
}

func readVersion(in *wire.Reader) kv.Version { return kv.Version{Time: in.Uint64(), Node: in.Uint64()} }
