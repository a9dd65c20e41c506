package export

import (
	"bytes"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// maxUnreadKeys is how many keys the executor may have to fetch for one answer.
const maxUnreadKeys = 256

// Source is the run of a program in a batch, as far as Serve needs it. It ignores the writes of that batch.
type Source interface {
	Prefetch(key []byte)
	// CommittedKey returns nil if the run has failed.
	CommittedKey(key []byte) *kv.Entry
	// CommittedPages must not be written to.
	CommittedPages() collection.Pages
}

// Serve is format.SnapshotProgram. It writes nothing, and repeating it changes nothing.
func (all *Saved) Serve(src Source, args [][]byte) ([]byte, error) {
	d := format.Decode(bytes.Join(args, nil))
	kind := requestKind(d.Int())
	id := decodeSnapshotID(d)
	reader := ""
	if kind == openRequest {
		reader = d.Text()
	}
	if d.Err() != nil || !id.valid() {
		return nil, format.ErrMalformed
	}
	if kind == closeRequest {
		all.closeSnapshot(id.id)
		return nil, nil
	}
	s := all.open[id.id]
	if s == nil && kind != openRequest && id.lastWrite != all.Head.LastWrite {
		return startAnswer("the transaction executor has changed, or did not hear from the export for a minute"), nil
	}
	if s == nil {
		s = all.openSnapshot(id, reader)
	}
	s.heard = time.Now()

	answer := startAnswer("")
	var err error
	switch {
	case s.failure != "":
	case kind == openRequest:
		answer.Uint(s.lastWrite)
		answer.Uint(all.Head.Epoch)
	case kind == keysRequest:
		s.advance(decodePosition(d))
		s.failOn(s.appendKeys(src, &answer, decodePosition(d)))
	case kind == partRequest:
		var part []byte
		part, err = readPart(savedPages{src.CommittedPages(), s}, collection.Type(d.Uint()), d.Bytes(), d.Int())
		answer.Bytes(part)
	}
	if s.failure != "" {
		return startAnswer(s.failure), nil
	}
	return answer, errors.Join(err, d.Err())
}

func startAnswer(failure string) (answer format.Encoder) {
	answer.Text(failure)
	return answer
}

// appendKeys appends the saved keys from the reader's position up to end, which is excluded. Before them it
// appends where it has stopped, which may be earlier.
func (s *snapshot) appendKeys(src Source, answer *format.Encoder, end position) error {
	c := chunk{from: s.behind, end: end}
	if err := c.overlay(s.unwritten, maxUnreadKeys); err != nil {
		return err
	}
	if err := s.keys.overlay(&c); err != nil {
		return err
	}
	for _, r := range c.records {
		if len(r.entry) == 0 {
			src.Prefetch(r.at.key())
		}
	}
	var found format.Encoder
	for _, r := range c.records {
		if len(found) > maxChunkBytes {
			c.end = r.at
			break
		}
		if len(r.entry) > 0 {
			found.Bytes(r.at.key())
			found = append(found, r.entry...)
		} else if e := src.CommittedKey(r.at.key()); e != nil { // reading it reveals a blind write over its claim
			found.Bytes(r.at.key())
			found.Entry(e)
		}
	}
	c.end.encode(answer)
	*answer = append(*answer, found...)
	return nil
}

// savedPages reads pages as of a snapshot.
type savedPages struct {
	collection.Pages
	of *snapshot
}

func (p savedPages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	saved, err := p.of.page(tree, id)
	p.of.failOn(err)
	if len(saved) > 0 || err != nil {
		return saved, err
	}
	return p.Pages.Page(tree, id)
}

// readPart returns the elements of a tree from an index on, as an inline collection.
func readPart(p collection.Pages, t collection.Type, stub []byte, from int) (_ []byte, err error) {
	defer collection.Recover(&err)
	c, err := collection.OpenPaged(t, stub, p)
	if err != nil {
		return nil, err
	}
	if from < 0 || from >= c.Len() {
		return nil, format.ErrMalformed
	}
	likely := min(format.PartElements, 1+format.PartBytes/max(1, c.Size()/c.Len())) // all of these are prefetched
	var elements []collection.Element
	size := 0
	for e := range c.Range(from, min(from+likely, c.Len())) {
		size += len(e.Name) + len(e.Value)
		if size > format.PartBytes && len(elements) > 0 {
			break
		}
		elements = append(elements, e)
	}
	return format.EncodePart(t, elements), nil
}
