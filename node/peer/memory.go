package peer

import (
	"cmp"
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/budget"
)

// Memory is what a node may hold at once for others, in two halves. Whoever coordinates
// waits for replicas, and they may be waiting for memory. If both came out of one budget,
// two nodes could wait for each other: what each coordinates for the other would hold
// what the other's replica needs. So what a replica does has a half of its own. That never
// asks another node, so whoever holds a part of it gives it back by itself, and whoever
// waits for it gets it, however long the other half is taken.
//
// Within a half nobody waits who holds something: see session.reserve.
type Memory struct {
	Replica     *budget.Budget
	Coordinator *budget.Budget
}

// NewMemory returns the halves of a budget. A nil one has no bound.
func NewMemory(whole *budget.Budget) Memory {
	if whole == nil {
		return Memory{}
	}
	half := max(1, whole.Size()/2)
	return Memory{Replica: budget.New(half), Coordinator: budget.New(half)}
}

// FrameBytes is ClientConfig.FrameBytes, smaller where there is little memory: so that
// a dozen sessions may have frames of values at once.
func (m *Memory) FrameBytes() int { return m.share(32, 64<<10, defaultFrameBytes) }

// QueueBytes is ClientConfig.QueueBytes, smaller where there is little memory.
func (m *Memory) QueueBytes() int { return m.share(2, 1<<20, defaultQueueBytes) }

// share returns a part of a half, within bounds.
func (m *Memory) share(parts, least, most int64) int {
	if m.Replica == nil {
		return int(most)
	}
	return int(min(most, max(least, m.Replica.Size()/parts)))
}

func (m *Memory) of(l Lane) *budget.Budget {
	if l.ofReplicas() {
		return m.Replica
	}
	return m.Coordinator
}

const (
	// unasked is how many bytes each session may hold without asking, of a frame, of the
	// values that it has read, and of its answer. Small operations need no more.
	unasked = 32 << 10
	// opMemory is about what an operation and its result take beside their bytes.
	opMemory = 400
)

// reserve takes memory for a frame of that many bytes, and for the copy of it that an
// operation may need. It gives back what the session has first, so that nobody waits who
// holds something.
func (t *session) reserve(ctx context.Context, size int) error {
	memory := t.server.cfg.Memory.of(t.lane)
	if t.held > 0 && memory.Wanted() { // who is never idle would keep it for ever
		t.release()
	}
	t.need = 0
	if t.large {
		t.need = t.frames()
	}
	if size > unasked {
		t.need += 2 * int64(size)
	}
	if t.need <= t.held {
		return nil
	}
	t.release()
	return t.acquire(ctx, 2*int64(size))
}

// acquire waits for memory. The session must hold none.
func (t *session) acquire(ctx context.Context, bytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, t.server.cfg.Timeout)
	defer cancel()
	if err := t.server.cfg.Memory.of(t.lane).Acquire(ctx, bytes); err != nil {
		return fmt.Errorf("%w: %w", ErrOverloaded, err)
	}
	t.held, t.need = bytes, bytes
	return nil
}

// await is more for a frame that has to wait. To avoid a deadlock, the session first releases its memory
// and the decoded operations. Meanwhile it keeps only the frame's bytes, outside the budget.
func (t *session) await(ctx context.Context, bytes int64) error {
	frame, need := t.in, 2*int64(len(t.in))+bytes
	t.release()
	err := t.acquire(ctx, need)
	t.in = frame
	return cmp.Or(decodeRequest(frame, &t.req), err)
}

// more takes memory for that many bytes more of the frame that is served, where there is
// any.
func (t *session) more(bytes int64) bool {
	missing := t.need + bytes - t.held
	if missing > 0 && !t.server.cfg.Memory.of(t.lane).TryAcquire(missing) {
		return false
	}
	t.held = max(t.held, t.need+bytes)
	t.need += bytes
	return true
}

// room is how many bytes of values are read at once, and sent in one frame.
func (t *session) room() int {
	if t.large {
		return t.server.cfg.FrameBytes
	}
	return min(unasked, t.server.cfg.FrameBytes)
}

// frames is what a session takes that has room for a frame of values: for them, of which
// the last may be larger, and for the frame that they are copied to.
func (t *session) frames() int64 { return 3 * int64(t.server.cfg.FrameBytes) }

// enlarge makes the session's room as large as a frame where there is memory for it. It
// reports whether the room is larger than before.
func (t *session) enlarge() bool {
	if t.large {
		return false
	}
	t.large = t.more(t.frames())
	return t.large
}

// release lets go of what the last frame took.
func (t *session) release() {
	t.in, t.out, t.req, t.results = nil, beginReply(nil), request{}, nil
	t.server.cfg.Memory.of(t.lane).Release(t.held)
	t.held, t.need, t.large = 0, 0, false
}
