// Package logqueue decouples a server from the reader of its log. Writing never blocks and never fails:
// lines that the reader does not take are dropped and counted.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"sync"
)

// capacity is the number of bytes that may wait for a slow reader.
const capacity = 1 << 20

// Queue passes messages to a writer in the background, in order and with one Write each. When it is
// full it drops the oldest, because the newest say why a process has exited. It runs a goroutine only
// while it has messages, and is safe for concurrent use.
type Queue struct {
	out    io.Writer
	notice func(lines int64) []byte

	// Only the goroutine that runs drain uses these fields.
	reported int64 // This many dropped lines have been announced.
	midLine  bool  // A failed write has left a line unfinished.

	mu       sync.Mutex // guards the fields below
	messages [][]byte
	size     int
	dropped  int64
	drained  chan struct{} // It is nil unless drain is running, which closes it.
}

// New returns a queue in front of out. If notice is not nil, its result is written in place of the
// dropped lines once out accepts writes again.
func New(out io.Writer, notice func(lines int64) []byte) *Queue {
	return &Queue{out: out, notice: notice}
}

// Write queues a copy of message. It always succeeds.
func (q *Queue) Write(message []byte) (int, error) {
	if len(message) == 0 {
		return 0, nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.messages) > 0 && q.size+len(message) > capacity {
		q.dropped += countLines(q.pop())
	}
	q.messages = append(q.messages, bytes.Clone(message))
	q.size += len(message)
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
	return len(message), nil
}

// Flush waits until the queue is empty or ctx is done.
func (q *Queue) Flush(ctx context.Context) {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-ctx.Done():
	}
}

// Dropped returns the number of lines that were lost because the queue was full or a write failed.
func (q *Queue) Dropped() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

func (q *Queue) drain() {
	for {
		message, dropped := q.next()
		if message == nil {
			return
		}
		if q.announce(dropped) && q.send(message) {
			continue
		}
		q.mu.Lock()
		q.dropped += countLines(message)
		q.mu.Unlock()
	}
}

// next returns the oldest message and the total of lines dropped before it. If it returns nil, drain must exit.
func (q *Queue) next() (message []byte, dropped int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) == 0 {
		close(q.drained)
		q.drained = nil
		return nil, 0
	}
	return q.pop(), q.dropped
}

// pop removes the oldest message. The caller holds mu.
func (q *Queue) pop() []byte {
	message := q.messages[0]
	q.messages[0] = nil
	q.messages = q.messages[1:]
	q.size -= len(message)
	return message
}

// announce writes a notice if the total of dropped lines has grown. It returns false if that fails.
func (q *Queue) announce(dropped int64) bool {
	if q.notice == nil || dropped == q.reported {
		return true
	}
	if !q.send(q.notice(dropped - q.reported)) {
		return false
	}
	q.reported = dropped
	return true
}

// send reports whether it has written all of message.
func (q *Queue) send(message []byte) bool {
	if q.midLine {
		message = append([]byte{'\n'}, message...)
	}
	n, err := q.out.Write(message)
	if n > 0 {
		q.midLine = err != nil && message[n-1] != '\n'
	}
	return err == nil
}

func countLines(message []byte) int64 {
	return int64(max(1, bytes.Count(message, []byte{'\n'})))
}
