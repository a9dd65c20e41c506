package attempt

import (
	"encoding/binary"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
)

// A trace is the Tag of a kv.Apply:
//
//	kind (1 byte), and for Derived and Restamp the base version (16 bytes)
//	for each operation with a ticket: its ID (8 bytes), the outcome's length (uvarint), the outcome
//
// An outcome is a byte of flags. Unless the write is plain, the result's version (16 bytes),
// expiry (uvarint), content type (after its length) and value follow.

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

func (k Kind) hasBase() bool { return k == Derived || k == Restamp }

const (
	outcomeExisted = 1 << iota
	outcomeDeleted
	outcomePrecondition
	outcomeRefused // the value is the refusal's text
	outcomeOmitted // the result did not fit
)

// maxTrace is the size in bytes above which a trace omits results.
const maxTrace = 64 << 10

// MaxPlainTrace is the most bytes that AppendPlain appends.
const MaxPlainTrace = 11

// AppendPlain appends the trace of a plain write to dst.
func AppendPlain(dst []byte, kind Kind, op *kv.Op, existed bool) []byte {
	dst = append(dst, byte(kind))
	if t, ok := TicketOf(op); ok {
		dst = append(binary.BigEndian.AppendUint64(dst, t.ID), 1, flag(existed, outcomeExisted))
	}
	return dst
}

// NewTrace starts the trace of an entry of kind Derived or Restamp.
func NewTrace(kind Kind, base kv.Version) []byte {
	return appendVersion(append(make([]byte, 0, 96), byte(kind)), base)
}

// AppendOutcome adds an operation's result to a trace from NewTrace. It leaves out operations
// that have no ticket or have failed: these changed nothing, and can run again.
func AppendOutcome(trace []byte, op *kv.Op, r *kv.Result) []byte {
	t, ok := TicketOf(op)
	flags, value := flag(r.Existed, outcomeExisted)|flag(r.Entry.Deleted, outcomeDeleted), r.Entry.Value
	switch {
	case !ok:
		return trace
	case r.Err == nil:
	case errors.Is(r.Err, kv.ErrPrecondition):
		flags |= outcomePrecondition
	case errors.Is(r.Err, kv.ErrRefused):
		flags, value = outcomeRefused, []byte(r.Err.Error())
	default:
		return trace
	}
	if len(trace)+len(value) > maxTrace {
		flags, value = outcomeOmitted, nil
	}
	head := appendVersion(append(make([]byte, 0, 64), flags), r.Entry.Version)
	head = binary.AppendUvarint(head, uint64(r.Entry.Expires))
	head = append(binary.AppendUvarint(head, uint64(len(r.Entry.ContentType))), r.Entry.ContentType...)
	trace = binary.AppendUvarint(binary.BigEndian.AppendUint64(trace, t.ID), uint64(len(head)+len(value)))
	return append(append(trace, head...), value...)
}

// parseTrace fills a record from a trace, with the outcomes of the wanted tickets only. A
// malformed trace counts as none.
func (r *Record) parseTrace(trace []byte, wanted map[uint64]bool) {
	in := reader{rest: trace}
	parsed := *r
	if parsed.Kind = Kind(in.byte()); parsed.Kind.hasBase() {
		parsed.Base = in.version()
	}
	for len(in.rest) > 0 {
		if id, outcome := in.uint64(), in.bytes(); wanted[id] {
			if parsed.Outcomes == nil {
				parsed.Outcomes = map[uint64][]byte{}
			}
			parsed.Outcomes[id] = outcome
		}
	}
	if !in.failed && parsed.Kind <= Restamp {
		*r = parsed
	}
}

// result decodes the result that an operation had in this record, and reports whether it is there.
func (r *Record) result(op *kv.Op, id uint64) (kv.Result, bool) {
	in := reader{rest: r.Outcomes[id]}
	flags := in.byte()
	result := kv.Result{Existed: flags&outcomeExisted != 0, Entry: kv.Entry{Key: op.Key, Version: r.Version}}
	switch e := &result.Entry; {
	case r.Kind.hasBase():
		e.Version, e.Expires, e.ContentType = in.version(), int64(in.uvarint()), string(in.bytes())
		e.Deleted, e.Value = flags&outcomeDeleted != 0, in.rest
	case op.Verb == kv.Delete:
		e.Deleted = true
	default:
		e.Expires, e.ContentType = op.Expires, op.ContentType
	}
	if flags&outcomePrecondition != 0 {
		result.Err = kv.ErrPrecondition
	} else if flags&outcomeRefused != 0 {
		result = kv.Result{Err: kv.Refusal(in.rest)}
	}
	return result, !in.failed && flags&outcomeOmitted == 0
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

// reader consumes a buffer. After a failure its methods return zero values.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) take(n uint64) (taken []byte) {
	if n > uint64(len(r.rest)) {
		*r = reader{failed: true}
		return nil
	}
	taken, r.rest = r.rest[:n], r.rest[n:]
	return taken
}

func (r *reader) byte() byte {
	if b := r.take(1); !r.failed {
		return b[0]
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); !r.failed {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		*r = reader{failed: true}
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *reader) bytes() []byte       { return r.take(r.uvarint()) }
func (r *reader) version() kv.Version { return kv.Version{Time: r.uint64(), Node: r.uint64()} }
