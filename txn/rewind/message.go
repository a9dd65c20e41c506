package rewind

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file has the body of format.RewindMessage, and its answer.

var errBadMessage = errors.New("malformed message about a listing's snapshot")

// action is what a listing asks of an executor.
type action uint8

const (
	// probe asks for how long no key of a span has been committed.
	probe action = iota
	// open starts to save the keys of a span, and asks for a stamp below those of all later transactions.
	open
	// openAndCut is open, and then cut at that stamp.
	openAndCut
	// cut discards what was saved of the transactions up to a stamp, and puts all later transactions above it.
	cut
	// collect asks for the keys of a span that were saved of the transactions up to a stamp, and puts all later
	// transactions above it.
	collect
	// forget closes a snapshot.
	forget
)

// request has the fields of all actions.
type request struct {
	action     action
	epoch      uint64
	snapshot   uint64
	stamp      uint64
	span       node.Span
	withValues bool
	// onlyNames leaves out the writes that neither create nor delete a key.
	onlyNames bool
	lifetime  time.Duration
}

// encode returns the whole message to an executor.
func (r *request) encode(to executor) []byte {
	e := format.Encoder(append(format.JournalPrefix(to.journal), format.RewindMessage))
	e.Int(int(r.action))
	e.Uint(to.epoch)
	e.Uint(r.snapshot)
	e.Uint(r.stamp)
	e.Bool(r.withValues)
	e.Uint(uint64(r.lifetime))
	e.Int(int(r.span.Order))
	e.Int(r.span.Partitions)
	encodeRange(&e, r.span.Ranks)
	e.Int(len(r.span.Ranges))
	for _, keys := range r.span.Ranges {
		encodeRange(&e, keys)
	}
	if r.onlyNames {
		e.Bool(true)
	}
	return e
}

func encodeRange(e *format.Encoder, r kv.Range) {
	e.Bytes(r.Start)
	e.Bytes(r.End)
}

// decodeRequest returns a request that refers to body.
func decodeRequest(body []byte) (request, error) {
	d := format.Decode(body)
	r := request{
		action:     action(d.Int()),
		epoch:      d.Uint(),
		snapshot:   d.Uint(),
		stamp:      d.Uint(),
		withValues: d.Bool(),
		lifetime:   time.Duration(d.Uint()),
		span:       node.Span{Order: node.Order(d.Int()), Partitions: d.Int(), Ranks: decodeRange(d)},
	}
	for range d.Count() {
		r.span.Ranges = append(r.span.Ranges, decodeRange(d))
	}
	r.onlyNames = d.More() && d.Bool()
	lacksPartitions := len(r.span.Ranges) > 0 && r.span.Partitions <= 0
	if d.Err() != nil || r.action > forget || lacksPartitions {
		return request{}, errBadMessage
	}
	return r, nil
}

func decodeRange(d *format.Decoder) kv.Range { return kv.Range{Start: d.Bytes(), End: d.Bytes()} }

// savedKey is a key as it was before the transaction with a stamp. Its Partition is not set.
type savedKey struct {
	peer.ScanEntry
	stamp uint64
}

// answer has the fields of all actions' answers.
type answer struct {
	quietFor time.Duration
	stamp    uint64
	keys     []savedKey
	// end is [node.Past.End].
	end []byte
}

func (a *answer) encode() []byte {
	var e format.Encoder
	e.Uint(uint64(a.quietFor))
	e.Uint(a.stamp)
	e.Bytes(a.end)
	e.Int(len(a.keys))
	for i := range a.keys {
		k := &a.keys[i]
		e.Entry(&k.Entry)
		e.Bytes(k.Key)
		e.Int(k.Size)
		e.Uint(k.stamp)
	}
	return e
}

// decodeAnswer returns an answer that refers to data. Empty data is a refusal.
func decodeAnswer(data []byte) (answer, error) {
	if len(data) == 0 {
		return answer{}, errNoExecutor
	}
	d := format.Decode(data)
	a := answer{quietFor: time.Duration(d.Uint()), stamp: d.Uint(), end: d.Bytes()}
	for range d.Count() {
		var k savedKey
		k.Entry = d.Entry()
		k.Key = d.Bytes()
		k.Size = d.Int()
		k.stamp = d.Uint()
		a.keys = append(a.keys, k)
	}
	if d.Err() != nil {
		return answer{}, errBadMessage
	}
	return a, nil
}
