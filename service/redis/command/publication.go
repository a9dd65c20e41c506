package command

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// A job or a Commit asks for its messages to be queued with one further argument, which lists the messages that the
// client's node already has. The answer then has an ID; see package pubqueue.

func encodeMessages(messages []kv.Op) []byte {
	if len(messages) == 0 {
		return nil
	}
	var w answerWriter
	w.messages(messages)
	return w.answer().Join()
}

func decodeMessages(arg []byte) []kv.Op {
	var o Outcome
	o.decodeItems(txn.Decode(arg))
	return o.Messages
}

// identify gives a finished run's messages an ID if they may be queued.
func (h *host) identify() {
	publishes := h.published > 0 || len(h.job.Attached) > 0
	// In a sequence, events must keep their place among the messages of the other jobs.
	mayShareRequest := h.view != nil && len(h.messages) > 0
	canQueue := h.job.Ordered && h.engine.queue != nil
	needsID := publishes || mayShareRequest
	if !canQueue || !needsID {
		return
	}
	messages := slices.Concat(h.messages, h.job.Attached)
	id := h.engine.queue.NewID(len(messages))
	h.out.Raw(appendID(nil, id))
	h.publication = pubqueue.Publication{ID: id, Messages: messages}
}

func appendID(answer txn.Encoder, id pubqueue.ID) []byte {
	answer.Uint(idItem)
	answer.Text(id.Sender)
	answer.Version(id.First)
	return answer
}

// commit is commitFunction on a node that queues messages.
func (e *Engine) commit(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	change, messages, hasMessages := splitCommit(args)
	next, answer, err := applyCommit(old, change, now)
	if hasMessages && err == nil && answer[0] == answerDone {
		answer = appendID(answer, e.queue.NewID(len(decodeMessages(messages))))
	}
	return next, answer, err
}

// publicationOf implements txn.Config.PublicationOf.
func publicationOf(change *kv.Change, answer []byte) pubqueue.Publication {
	if change.Func != scriptFunction && change.Func != commitFunction {
		return pubqueue.Publication{}
	}
	d := txn.Decode(answer)
	if d.Uint() != answerDone {
		return pubqueue.Publication{}
	}
	for range d.Count() {
		d.Bytes() // a reply
	}
	var o Outcome
	o.decodeItems(d)
	if o.HasID() {
		o.Messages = append(o.Messages, decodeMessages(change.Args[len(change.Args)-1])...)
	}
	return o.Publication
}
