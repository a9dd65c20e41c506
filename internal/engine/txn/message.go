package txn

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
)

// The messages between the layers of different nodes. wire.go has their formats.

// Receive implements [node.TransactionLayer].
func (l *Layer) Receive(ctx context.Context, message []byte) ([]byte, error) {
	var journal claim.Journal
	if len(message) > 1 && message[0] == journalMessage {
		journal, message = claim.Journal(message[1]), message[2:]
	}
	if len(message) == 0 || journal >= claim.Journals {
		return nil, errMalformed
	}
	at := l.endpoints.of(journal)
	var answer Encoder
	switch message[0] {
	case frameMessage, relayedMessage:
		r, err := at.router.serve(ctx, bytes.Clone(message), false)
		if err != nil {
			return nil, err
		}
		answer.reply(r)
	case resultsMessage:
		d := Decode(bytes.Clone(message[1:]))
		session := d.Uint()
		r, err := d.reply()
		if err != nil {
			return nil, err
		}
		answer.presence(at.origin.deliver(session, r))
	case roomMessage:
		free, total := l.node.Room()
		answer.Int(int(free))
		answer.Int(int(total))
	case capacityMessage:
		answer.Int(l.cfg.Memory.Capacity())
	case waitersMessage:
		at.router.takeover.Swap(newTakeover(string(message[1:]))).end()
		answer.Uint(at.origin.resendWaiters())
	case orphansMessage:
		answer = l.findOrphans(ctx, Decode(message[1:]))
	case coldnessMessage:
		answer = l.rankTrees(ctx, Decode(message[1:]))
	case interruptMessage:
		answer.Bool(l.endpoints.executors.Load() > 0 && l.cfg.Memory.Interrupt())
	default:
		return nil, errMalformed
	}
	return answer, nil
}

// tell sends an urgent message to any node, and returns its answer, which is empty after an error.
func (l *Layer) tell(ctx context.Context, to string, message []byte) *Decoder {
	return l.ask(ctx, to, true, message)
}

// ask is tell for a message that need not be urgent.
func (l *Layer) ask(ctx context.Context, to string, urgent bool, message []byte) *Decoder {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var answer []byte
	if to == l.node.Name() {
		answer, _ = l.Receive(ctx, message)
	} else {
		answer, _ = l.node.Send(ctx, to, urgent, message)
	}
	return Decode(answer)
}

// tellAll is tell for all members that are up.
func (l *Layer) tellAll(ctx context.Context, message []byte) []*Decoder {
	members := l.node.Members()
	answers := make([]*Decoder, len(members))
	var asked sync.WaitGroup
	for i, name := range members {
		asked.Go(func() { answers[i] = l.tell(ctx, name, message) })
	}
	asked.Wait()
	return answers
}

// Interrupt calls [work.Pool.Interrupt] at the executors' nodes, and reports whether any has interrupted a program.
func (l *Layer) Interrupt(ctx context.Context) bool {
	return l != nil && l.node.Enabled(false) == nil && slices.ContainsFunc(l.tellAll(ctx, []byte{interruptMessage}), (*Decoder).Bool)
}
