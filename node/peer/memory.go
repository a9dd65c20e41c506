package peer

import (
	"cmp"
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/budget"
)

// Memory limits the memory that a node uses to serve its peers. It has separate budgets for replica work and
// coordinator work to prevent a distributed deadlock. A coordinator holds memory while it waits for replicas,
// so with a single budget, two nodes could each hold the memory that their replica needs to answer the other.
// Replica work never calls another node, so it makes progress even while the coordinator budget is exhausted.
//
// Within each budget, a session never waits for memory while it holds some.
type Memory struct {
	Replica     *budget.Budget
	Coordinator *budget.Budget
}

// NewMemory returns two new budgets, each half the size of whole. If whole is nil, memory is unlimited.
func NewMemory(whole *budget.Budget) Memory {
	if whole == nil {
		return Memory{}
	}
	half := max(1, whole.Size()/2)
	return Memory{Replica: budget.New(half), Coordinator: budget.New(half)}
}

// FrameBytes returns a value for ClientConfig.FrameBytes. It is below the default if memory is scarce, so that
// about ten sessions can still hold full frames at the same time.
func (m *Memory) FrameBytes() int { return m.share(32, 64<<10, defaultFrameBytes) }

// QueueBytes returns a value for ClientConfig.QueueBytes. It is below the default if memory is scarce.
func (m *Memory) QueueBytes() int { return m.share(2, 1<<20, defaultQueueBytes) }

// share returns the size of one budget divided by parts, clamped to [least, most].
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
	// unbudgetedBytes is the number of bytes that a session may use outside the budget for each of its request
	// frame, the values that it reads, and its reply. That is enough for small operations.
	unbudgetedBytes = 32 << 10
	// opMemory is the approximate size in bytes of an operation and its result, excluding keys and values.
	opMemory = 400
)

// reserve acquires memory for a frame of size bytes, and for one copy that its operations may make. If the
// session holds too little, it first releases everything, because waiting while holding memory could deadlock.
func (t *session) reserve(ctx context.Context, size int) error {
	memory := t.server.cfg.Memory.of(t.lane)
	if t.held > 0 && memory.Wanted() { // A busy session would otherwise starve the waiting ones.
		t.release()
	}
	t.need = 0
	if t.large {
		t.need = t.frames()
	}
	if size > unbudgetedBytes {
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
	t.held = bytes
	t.need = bytes
	return nil
}

// await blocks until it has acquired additional bytes for the current frame. To avoid a deadlock, the session
// first releases its memory and the decoded operations. Meanwhile it keeps only the frame's bytes, outside the
// budget.
func (t *session) await(ctx context.Context, bytes int64) error {
	frame := t.in
	need := 2*int64(len(t.in)) + bytes
	t.release()
	err := t.acquire(ctx, need)
	t.in = frame
	return cmp.Or(decodeRequest(frame, &t.req), err)
}

// tryGrow acquires additional bytes for the current frame without waiting, and reports whether it succeeded.
func (t *session) tryGrow(bytes int64) bool {
	missing := t.need + bytes - t.held
	if missing > 0 && !t.server.cfg.Memory.of(t.lane).TryAcquire(missing) {
		return false
	}
	t.held = max(t.held, t.need+bytes)
	t.need += bytes
	return true
}

// room returns the session's current limit, in bytes, on the values read in one batch and sent in one frame.
func (t *session) room() int {
	if t.large {
		return t.server.cfg.FrameBytes
	}
	return min(unbudgetedBytes, t.server.cfg.FrameBytes)
}

// frames returns the memory needed for full-size replies: a frame's worth of values, slack because the last
// value may exceed the limit, and the frame that they are copied into.
func (t *session) frames() int64 { return 3 * int64(t.server.cfg.FrameBytes) }

// enlarge raises the session's reply size limit to FrameBytes, if the memory is available without waiting. It
// reports whether it raised the limit.
func (t *session) enlarge() bool {
	if t.large {
		return false
	}
	t.large = t.tryGrow(t.frames())
	return t.large
}

// release drops the session's buffers, and returns its memory to the budget.
func (t *session) release() {
	t.in = nil
	t.out = beginReply(nil)
	t.req = request{}
	t.results = nil
	t.server.cfg.Memory.of(t.lane).Release(t.held)
	t.held = 0
	t.need = 0
	t.large = false
}
