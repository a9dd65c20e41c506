package export

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/txn/format"
)

// The executor forwards saved keys to the reader's node, so that a snapshot can outlive it. Package exportmodel
// checks these rules:
//
//  1. The executor keeps an entry until the inbox has it. The reader asks the executor first, and prefers the inbox.
//  2. An executor resumes a snapshot only if the inbox covers the journal's last write.
//  3. Before that, the inbox stops accepting the entries of earlier executors, which may have read later commits.
//  4. The reader checks after its last key that the snapshot is still open.
//
// A commit waits briefly for the inbox, so that rule 2 usually holds after a crash. Safety does not depend on that.

const (
	// forwardChannel is the first that no journal uses.
	forwardChannel = claim.Journals
	// maxWait is the longest that a commit waits for the inboxes.
	maxWait = 100 * time.Millisecond
	// drainTimeout is how long a stopping executor waits for them.
	drainTimeout = time.Second
)

// startForwarding sends the snapshot's saved keys to a node until the snapshot is closed.
func (all *Saved) startForwarding(s *snapshot, reader string) {
	ctx, stop := context.WithCancel(context.Background()) // it must outlast the executor's loop; see Drain
	s.stopForwarding = stop
	epoch := all.Head.Epoch
	send := func(ctx context.Context, records []record, covers coverage) bool {
		ctx, cancel := context.WithTimeout(ctx, timelimit.Of(format.RequestTimeout))
		defer cancel()
		message := delivery{snapshot: s.id, epoch: epoch, covers: covers, records: records}
		return all.Members.AskOn(ctx, reader, forwardChannel, message.encode()).Bool()
	}
	all.forwarding.Go(func() { s.keys.run(ctx, send) })
}

// flush starts to forward the saved keys. It returns the deliveries that would let a successor resume a snapshot,
// separately for the inboxes that have kept up and for the others.
func (all *Saved) flush(covers coverage) (prompt, lagging []<-chan struct{}) {
	for s := range all.intact() {
		if s.stopForwarding == nil {
			continue
		}
		if s.pagesChanged { // saved pages stay with the executor
			s.keys.flush(coverage{})
			continue
		}
		if delivered, keptUp := s.keys.flush(covers); keptUp {
			prompt = append(prompt, delivered)
		} else {
			lagging = append(lagging, delivered)
		}
	}
	return prompt, lagging
}

// Drain gives the inboxes some time to catch up before the executor stops.
func (all *Saved) Drain() {
	prompt, lagging := all.flush(coverage{all.Head.LastWrite, all.Head.LastWrite})
	awaitAll(append(prompt, lagging...), timelimit.Of(drainTimeout))
}

func awaitAll(deliveries []<-chan struct{}, limit time.Duration) {
	if len(deliveries) == 0 {
		return
	}
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for _, delivered := range deliveries {
		select {
		case <-delivered:
		case <-timeout.C:
			return
		}
	}
}

// waitBudget keeps the waits for inboxes within a third of the executor's time.
type waitBudget struct {
	left time.Duration
	// since is when the last wait ended.
	since time.Time
}

func (b *waitBudget) await(deliveries []<-chan struct{}) {
	began := time.Now()
	b.left = min(maxWait, b.left+began.Sub(b.since)/2)
	awaitAll(deliveries, b.left)
	b.since = time.Now()
	b.left = max(0, b.left-b.since.Sub(began))
}

// Resume opens the snapshots whose inboxes have all that the previous executors saved. It must return before the
// executor's first batch. Another goroutine may call it while the cache and the head do not change.
func (all *Saved) Resume(ctx context.Context) {
	message := format.Encoder{format.SnapshotsMessage}
	message.Uint(all.Head.Epoch)
	message.Uint(all.Head.LastWrite)
	for _, answer := range all.Members.AskAll(ctx, message) {
		for answer.More() {
			id := decodeSnapshotID(answer)
			reader := answer.Text()
			if answer.Err() == nil && id.valid() && all.open[id.id] == nil {
				all.openSnapshot(id, reader)
			}
		}
	}
}
