package peer

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// A request frame, after its length:
//
//	sender's clock (8 bytes), its wall clock (8 bytes),
//	microseconds since the receiver's last reply started to arrive
//	calls, to the end of the frame:
//	    milliseconds left, ring version, ring version for reads,
//	    size limit for values, number of operations
//	    operations: verb, flags, key, then the flagged fields
//
// An Update carries its kv.Change in the value field. All verbs thus share one layout, so a node can decode a
// verb from a newer release and reject only that operation.
//
// The sender waits for the complete reply, of one or more frames, before it sends the next request.
//
// The "last reply" is the final frame of the previous reply, or the handshake response. The receiver knows when
// it sent that, so it can compute when the request was sent. This needs no synchronized clocks, and works even
// if the request was delayed in the network or the receiving process was paused.

// maxFrameOps limits the operations in one frame. Decoded operations are larger than encoded ones, so the limit
// on a frame's size is not enough to bound memory.
const maxFrameOps = 1 << 14

const (
	opBlind       byte = 1
	opValue       byte = 2
	opContentType byte = 4
	opExpires     byte = 8
	opIf          byte = 16
	opNeed        byte = 32 // A Need of 0 is omitted, and kv.All is encoded as 0.
	opVersion     byte = 64
	opDeleted     byte = 128
)

const (
	ifMatches      byte = 1
	ifMatchAny     byte = 2
	ifNoneMatchAny byte = 4
	ifTombstones   byte = 8  // see kv.Condition.Tombstones
	ifSince        byte = 16 // see kv.Condition.Since
)

// verbTagged is set in the verb of an operation that ends with a tag; see package attempt.
const verbTagged byte = 128

// minOp is the size of the shortest operation: verb, flags, empty key.
const minOp = 3

// frameOverhead is an upper bound on the size of the headers in a frame with one call.
const frameOverhead = 64

// request is a decoded request frame. Its operations point into the frame.
type request struct {
	clock uint64
	wall  int64         // Unix ms
	since time.Duration // time from the receiver's last reply until this request was sent
	calls []wireCall
	ops   []kv.Op // the operations of all calls, concatenated
}

// wireCall is one call in a decoded request. Its operations are request.ops[lo:hi].
type wireCall struct {
	left       time.Duration // time remaining until the deadline when the call was sent
	ring, read uint64
	lo, hi     int
	room       int // see Call.Room
}

// opSize returns an upper bound on the encoded size of op.
func opSize(op *kv.Op) int {
	n := 32 + len(op.Key) + len(op.Value) + len(op.ContentType)
	if len(op.Tag) > 0 {
		n += binary.MaxVarintLen32 + len(op.Tag)
	}
	if op.If != nil {
		n += 26 + 16*(len(op.If.Match)+len(op.If.NoneMatch))
	}
	if !op.Version.IsZero() {
		n += 16
	}
	if hasChange(op) {
		n += changeSize(op.Change)
	}
	return n
}

// maxSince caps request.since to prevent overflow. No connection lasts this long.
const maxSince = 100 * 365 * 24 * time.Hour

func appendRequestHeader(dst []byte, clock uint64, wall int64, since time.Duration) []byte {
	dst = binary.BigEndian.AppendUint64(dst, clock)
	dst = binary.BigEndian.AppendUint64(dst, uint64(wall))
	return binary.AppendUvarint(dst, uint64(max(0, since.Microseconds())))
}

// appendCall appends a call. The time left until its deadline is rounded up to whole milliseconds, so that 0
// means that the deadline has passed.
func appendCall(dst []byte, left time.Duration, ring, read uint64, room int, ops []kv.Op) []byte {
	ms := max(0, (left+time.Millisecond-1)/time.Millisecond)
	dst = binary.AppendUvarint(dst, uint64(ms))
	dst = binary.AppendUvarint(dst, ring)
	dst = binary.AppendUvarint(dst, read)
	dst = appendInt(dst, room)
	dst = binary.AppendUvarint(dst, uint64(len(ops)))
	for i := range ops {
		dst = appendOp(dst, &ops[i])
	}
	return dst
}

func appendOp(dst []byte, op *kv.Op) []byte {
	flags := flag(op.Blind, opBlind) | flag(len(op.Value) > 0 || hasChange(op), opValue) |
		flag(op.ContentType != "", opContentType) | flag(op.Expires != 0, opExpires) |
		flag(op.If != nil, opIf) | flag(op.Need != 0, opNeed) |
		flag(!op.Version.IsZero(), opVersion) | flag(op.Deleted, opDeleted)
	dst = append(dst, byte(op.Verb)|flag(len(op.Tag) > 0, verbTagged), flags)
	dst = appendBytes(dst, op.Key)
	if hasChange(op) {
		dst = appendChange(dst, op.Change)
	} else if flags&opValue != 0 {
		dst = appendBytes(dst, op.Value)
	}
	if flags&opContentType != 0 {
		dst = appendString(dst, op.ContentType)
	}
	if flags&opExpires != 0 {
		dst = binary.AppendUvarint(dst, uint64(op.Expires))
	}
	if op.If != nil {
		dst = appendCondition(dst, op.If)
	}
	if flags&opNeed != 0 {
		dst = appendInt(dst, op.Need) // kv.All is negative, so it becomes 0.
	}
	if flags&opVersion != 0 {
		dst = appendVersion(dst, op.Version)
	}
	if len(op.Tag) > 0 {
		dst = appendBytes(dst, op.Tag)
	}
	return dst
}

// hasChange reports whether op has a kv.Change that must be sent. The change of a Get is never sent.
func hasChange(op *kv.Op) bool { return op.Change != nil && op.Verb != kv.Get }

// changePart is the size of the length prefix before a change's function name and before each argument. It is 8
// bytes so that the encoded size reflects some of the memory overhead of a decoded argument.
const changePart = 8

func changeSize(c *kv.Change) int {
	n := changePart + len(c.Func)
	for _, arg := range c.Args {
		n += changePart + len(arg)
	}
	return n
}

func appendChange(dst []byte, c *kv.Change) []byte {
	dst = binary.AppendUvarint(dst, uint64(changeSize(c)))
	dst = binary.BigEndian.AppendUint64(dst, uint64(len(c.Func)))
	dst = append(dst, c.Func...)
	for _, arg := range c.Args {
		dst = binary.BigEndian.AppendUint64(dst, uint64(len(arg)))
		dst = append(dst, arg...)
	}
	return dst
}

// change is the inverse of appendChange.
func (d *decoder) change() *kv.Change {
	parts := newDecoder(d.bytes())
	next := func() []byte { return slices.Clip(parts.Take(parts.Uint64())) }
	c := &kv.Change{Func: string(next())}
	for len(parts.Rest) > 0 {
		c.Args = append(c.Args, next())
	}
	if parts.Failed {
		d.Fail()
	}
	return c
}

func appendCondition(dst []byte, c *kv.Condition) []byte {
	dst = append(dst, flag(c.Matches, ifMatches)|flag(c.MatchAny, ifMatchAny)|
		flag(c.NoneMatchAny, ifNoneMatchAny)|flag(c.Tombstones, ifTombstones)|flag(c.Since != 0, ifSince))
	if c.Since != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.Since))
	}
	for _, list := range [2][]kv.Version{c.Match, c.NoneMatch} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, v := range list {
			dst = appendVersion(dst, v)
		}
	}
	return dst
}

// decodeRequest decodes the body of a request frame into req, reusing its
// slices.
func decodeRequest(body []byte, req *request) error {
	d := newDecoder(body)
	clear(req.ops)
	req.calls = req.calls[:0]
	req.ops = req.ops[:0]
	req.clock = d.Uint64()
	req.wall = int64(d.Uint64())
	req.since = time.Duration(min(d.Uvarint(), uint64(maxSince/time.Microsecond))) * time.Microsecond
	for len(d.Rest) > 0 {
		left := time.Duration(d.int()) * time.Millisecond
		c := wireCall{left: left, ring: d.Uvarint(), read: d.Uvarint(), room: d.int(), lo: len(req.ops)}
		n := d.count(minOp)
		if n == 0 || len(req.ops)+n > maxFrameOps {
			return errMalformed
		}
		for range n {
			req.ops = append(req.ops, kv.Op{})
			d.op(&req.ops[len(req.ops)-1])
		}
		c.hi = len(req.ops)
		req.calls = append(req.calls, c)
	}
	return d.err()
}

func (d *decoder) op(op *kv.Op) {
	verb := d.Byte()
	flags := d.Byte()
	op.Verb = kv.Verb(verb &^ verbTagged)
	op.Blind = flags&opBlind != 0
	op.Deleted = flags&opDeleted != 0
	op.Key = d.bytes()
	switch {
	case op.Verb == kv.Update:
		if flags&opValue == 0 {
			d.Fail()
		}
		op.Change = d.change()
	case flags&opValue != 0:
		op.Value = d.bytes()
	}
	if flags&opContentType != 0 {
		op.ContentType = d.string()
	}
	if flags&opExpires != 0 {
		op.Expires = int64(d.Uvarint())
	}
	if flags&opIf != 0 {
		op.If = d.condition()
	}
	if flags&opNeed != 0 {
		op.Need = d.int()
		if op.Need == 0 {
			op.Need = kv.All
		}
	}
	if flags&opVersion != 0 {
		op.Version = d.version()
	}
	if verb&verbTagged != 0 {
		op.Tag = d.bytes()
	}
}

func (d *decoder) condition() *kv.Condition {
	flags := d.Byte()
	d.known(flags, ifMatches|ifMatchAny|ifNoneMatchAny|ifTombstones|ifSince)
	var since int64
	if flags&ifSince != 0 {
		since = int64(d.Uvarint())
	}
	return &kv.Condition{
		Since:        since,
		Matches:      flags&ifMatches != 0,
		MatchAny:     flags&ifMatchAny != 0,
		NoneMatchAny: flags&ifNoneMatchAny != 0,
		Tombstones:   flags&ifTombstones != 0,
		Match:        d.versions(),
		NoneMatch:    d.versions(),
	}
}
