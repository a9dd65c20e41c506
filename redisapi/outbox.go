package redisapi

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

const (
	// minSharedBytes is the size from which subscribers share a message instead of copying it.
	minSharedBytes = 512
	// insertionBytes is the size of an insertion.
	insertionBytes = 16
	// writePiece is the most that is written at once, so that a slow client's progress shows.
	writePiece = 64 << 10
)

// payload is the content of a message that several subscribers share. It is charged once, while it has holders.
type payload struct {
	data    []byte
	memory  *clientmem.Ledger
	holders atomic.Int64
}

func (p *payload) retain() {
	if p.holders.Add(1) == 1 {
		p.memory.Add(clientmem.Messages, cap(p.data))
	}
}

func (p *payload) release() {
	if p.holders.Add(-1) == 0 {
		p.memory.Add(clientmem.Messages, -cap(p.data))
	}
}

// publication is a message during its delivery, by one goroutine.
type publication struct {
	data   []byte   // which the publisher may reuse afterwards
	shared *payload // nil until a subscriber needs it
}

func (p *publication) share(memory *clientmem.Ledger) *payload {
	if p.shared == nil {
		p.shared = &payload{data: bytes.Clone(p.data), memory: memory}
	}
	return p.shared
}

// insertion places a payload at an offset of an outbox's text.
type insertion struct {
	offset  int
	payload *payload
}

// outbox holds encoded messages for one subscriber.
type outbox struct {
	text       []byte // everything but the shared payloads
	insertions []insertion
	shared     int // the bytes of those payloads
	charged    int // for text and insertions
}

// size returns how many bytes the client has to read.
func (o *outbox) size() int { return len(o.text) + o.shared }

// appendMessage adds a message that consists of head and a publication.
func (o *outbox) appendMessage(memory *clientmem.Ledger, resp3 bool, head [][]byte, p *publication) {
	mark := byte('*')
	if resp3 {
		mark = '>'
	}
	o.text = resp.AppendHeader(o.text, mark, int64(len(head)+1))
	for _, part := range head {
		o.text = append(resp.AppendHeader(o.text, '$', int64(len(part))), part...)
		o.text = append(o.text, "\r\n"...)
	}
	o.text = resp.AppendHeader(o.text, '$', int64(len(p.data)))
	if len(p.data) < minSharedBytes {
		o.text = append(o.text, p.data...)
	} else {
		shared := p.share(memory)
		shared.retain()
		o.insertions = append(o.insertions, insertion{len(o.text), shared})
		o.shared += len(p.data)
	}
	o.text = append(o.text, "\r\n"...)
}

// charge accounts for the outbox's own buffers. A small one is part of the connection's fixed cost.
func (o *outbox) charge(memory *clientmem.Ledger) {
	size := max(0, cap(o.text)+cap(o.insertions)*insertionBytes-small)
	memory.Add(clientmem.Messages, size-o.charged)
	o.charged = size
}

// isCharged reports whether release would free anything.
func (o *outbox) isCharged() bool { return o.charged > 0 || o.shared > 0 }

// release empties the outbox. It leaves the buffers intact, because a copy of the outbox may be being written.
func (o *outbox) release(memory *clientmem.Ledger) {
	memory.Add(clientmem.Messages, -o.charged)
	for _, in := range o.insertions {
		in.payload.release()
	}
	*o = outbox{}
}

// writeTo writes the messages in pieces of at most writePiece bytes.
func (o *outbox) writeTo(w io.Writer) error {
	from := 0
	for _, in := range o.insertions {
		if err := writePieces(w, o.text[from:in.offset], in.payload.data); err != nil {
			return err
		}
		from = in.offset
	}
	return writePieces(w, o.text[from:])
}

func writePieces(w io.Writer, parts ...[]byte) error {
	for _, part := range parts {
		for piece := range slices.Chunk(part, writePiece) {
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
	}
	return nil
}

// shedSubscribers disconnects subscribers while unsent messages exceed their limit. It starts with those that
// have not read for the longest time. The caller must not hold the lock of a subscriber.
func (s *Server) shedSubscribers() {
	memory := s.service.Ledger
	if !memory.Full(clientmem.Messages) {
		return
	}
	type laggard struct {
		who   *subscriber
		since int64
	}
	var laggards []laggard
	for c := range s.conns.All() {
		if who := c.(*conn).subs.receiver.Load(); who != nil && who.holdsMessages() {
			laggards = append(laggards, laggard{who, who.progress.Load()})
		}
	}
	slices.SortFunc(laggards, func(a, b laggard) int { return cmp.Compare(a.since, b.since) })
	for _, l := range laggards {
		if !memory.Full(clientmem.Messages) {
			return
		}
		l.who.disconnect()
	}
}
