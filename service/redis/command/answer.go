package command

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/txn"
)

// answerWriter collects the replies of several commands, and charges their memory before it copies them.
type answerWriter struct {
	resp.Chunks
	meter work.Meter
	view  *view // nil at a key's coordinator
	owned int   // the bytes of the replies, without the values that they refer to
	freed int   // the bytes of discarded values, whose memory the replies reuse
}

// newAnswerWriter returns a writer for about that many replies. v may be nil.
func newAnswerWriter(m work.Meter, v *view, replies int) answerWriter {
	const usualReplyBytes = 16
	w := answerWriter{meter: m, view: v}
	if v != nil {
		w.Lender = v.tx
	}
	w.Grow((1 + replies) * usualReplyBytes)
	return w
}

// reply adds a reply. extra is the size of what will follow the replies.
func (w *answerWriter) reply(reply resp.Value, extra int) error {
	w.owned += w.Cost(reply)
	if err := w.meter.Use(work.Reply, w.owned-w.freed+extra); err != nil {
		return err
	}
	if w.view != nil {
		w.view.replied = w.owned - w.freed
	}
	w.Value(reply)
	return nil
}

// discard drops the values of stored keys, so that further replies can use their memory.
func (w *answerWriter) discard(keys [][]byte) {
	for _, key := range keys {
		w.freed += w.view.tx.Discard(key)
	}
	w.view.replied = w.owned - w.freed
}

// number adds an integer as txn.Encoder does.
func (w *answerWriter) number(n int) {
	var space [binary.MaxVarintLen64]byte
	w.Raw(binary.AppendUvarint(space[:0], uint64(n)))
}

func (w *answerWriter) answer() txn.Answer {
	head, tail := w.Parts()
	return txn.Answer{Head: head, Tail: tail}
}

// join returns the answer as one slice, once the meter allows the copy.
func (w *answerWriter) join() ([]byte, error) {
	answer := w.answer()
	if len(answer.Tail) == 0 {
		return answer.Head, nil
	}
	if err := w.meter.Use(work.Reply, answer.Len()); err != nil {
		return nil, err
	}
	if err := w.meter.Use(work.Scratch, w.owned); err != nil {
		return nil, err
	}
	return answer.Join(), nil
}
