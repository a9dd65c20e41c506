package storage

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file sends the small questions of transactions to members, including the node itself. A member that
// fails, or takes over a second, gives an empty answer.

const messageTimeout = time.Second

// SenderNode reaches the other members.
type SenderNode interface {
	Name() string
	// Members returns those that are up.
	Members() []string
	Send(ctx context.Context, name string, urgent bool, message []byte) ([]byte, error)
	SendOn(ctx context.Context, name string, channel uint8, message []byte) ([]byte, error)
}

// Sender sends messages. It is safe for concurrent use.
type Sender struct {
	Node SenderNode
	// Receive answers the messages to this node.
	Receive func(ctx context.Context, message []byte) ([]byte, error)
}

// Ask sends an urgent message, and returns its answer.
func (s *Sender) Ask(ctx context.Context, to string, message []byte) *format.Decoder {
	return s.send(ctx, to, true, message)
}

// AskInBackground is like Ask for a message that may wait behind the requests of clients.
func (s *Sender) AskInBackground(ctx context.Context, to string, message []byte) *format.Decoder {
	return s.send(ctx, to, false, message)
}

func (s *Sender) send(ctx context.Context, to string, urgent bool, message []byte) *format.Decoder {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	var answer []byte
	if to == s.Node.Name() {
		answer, _ = s.Receive(ctx, message)
	} else {
		answer, _ = s.Node.Send(ctx, to, urgent, message)
	}
	return format.Decode(answer)
}

// AskOn is like Ask for a large message. It uses a separate channel, and waits until ctx ends.
func (s *Sender) AskOn(ctx context.Context, to string, channel uint8, message []byte) *format.Decoder {
	var answer []byte
	if to == s.Node.Name() {
		answer, _ = s.Receive(ctx, message)
	} else {
		answer, _ = s.Node.SendOn(ctx, to, channel, message)
	}
	return format.Decode(answer)
}

// AskAll is like Ask for all members that are up.
func (s *Sender) AskAll(ctx context.Context, message []byte) []*format.Decoder {
	replies := ask.All(ctx, s.Node.Members(), ask.Options[string]{}, func(ctx context.Context, name string) (*format.Decoder, error) {
		return s.Ask(ctx, name, message), nil
	})
	answers := make([]*format.Decoder, len(replies))
	for i, reply := range replies {
		answers[i] = reply.Answer
	}
	return answers
}
