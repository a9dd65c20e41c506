package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
)

// A replica misses writes if its store rejects them, for example because its disk is full or smaller than the
// others. No data is lost, but those keys are under-replicated. This is tracked, reported and repaired:
//
//  1. If other replicas have stored the write, the coordinator keeps a hint and retries periodically.
//     Anti-entropy also resends the entry.
//  2. A replica that rejects such a repair records that it is missing writes, until a full anti-entropy round
//     passes without a rejection.
//  3. That flag is persisted, so a node that restarts with a full disk is not ready until it has caught up. A
//     node that is already ready stays ready, because it can serve reads.

const (
	// lacksName is the metadata key of the missing-writes flag.
	lacksName = "lacks"
	// LackAge is how long a node that cannot run anti-entropy reports missing writes after its store last
	// rejected one.
	LackAge = time.Minute
)

// Lacks tracks whether this replica is missing writes because its store has rejected them, and why. It is safe
// for concurrent use.
type Lacks struct {
	meta kv.Metadata // nil if the store has no metadata

	mu    sync.Mutex // guards what follows
	why   error      // the last rejection, or nil
	at    time.Time  // time of the last rejection
	freed bool       // the store has gained space since then
}

// Refuses reports whether err means that the store is full or the entry is too large, so that an immediate
// retry would fail too.
func Refuses(err error) bool { return errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrTooLarge) }

// Note records the error from storing an entry that other replicas have. It ignores errors that do not satisfy
// [Refuses].
func (l *Lacks) Note(err error) {
	if !Refuses(err) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.why = err
	l.at = time.Now()
	l.freed = false
}

// NoteSpace records that the store has gained space.
func (l *Lacks) NoteSpace() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.freed = true
}

// HasSpaceAgain reports whether the last refusal was for lack of space, and the store has gained some since.
func (l *Lacks) HasSpaceAgain() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.freed && errors.Is(l.why, kv.ErrFull)
}

// Since returns the error of the last rejection. If that happened before compared, it forgets the rejection and
// returns nil.
func (l *Lacks) Since(compared time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at.Before(compared) {
		l.why = nil
	}
	return l.why
}

// load restores the missing-writes flag that the previous process saved.
func (l *Lacks) load(ctx context.Context) error {
	if l.meta == nil {
		return nil
	}
	var why string
	if _, err := kv.LoadJSON(ctx, l.meta, lacksName, "what is lacking", &why); err != nil {
		return err
	}
	if why != "" {
		l.Note(fmt.Errorf("%w: %s", kv.ErrFull, strings.TrimPrefix(why, kv.ErrFull.Error()+": ")))
	}
	return nil
}

// Watch logs when this node starts missing writes and when it has caught up, and persists that state, until ctx
// is done. It polls lacking, which returns the reason that writes are missing, or nil.
func (l *Lacks) Watch(ctx context.Context, logger hclog.Logger, lacking func() error) error {
	known := false
	saved := lacking() != nil
	spec := task.Spec{Name: "saving the missing-writes flag", Warning: "cannot save the missing-writes flag"}
	task.New(ctx, logger, spec).Run(task.Schedule{Every: time.Second, NoBackoff: true}, func(ctx context.Context) error {
		why := lacking()
		switch {
		case why != nil && !known:
			logger.Warn("this node is missing writes because its store rejects them; add disk space or memory", "error", why)
		case why == nil && known:
			logger.Info("this node has caught up on its missing writes")
		}
		known = why != nil
		full := errors.Is(why, kv.ErrFull)
		if full == saved || l.meta == nil {
			return nil
		}
		text := ""
		if full {
			text = why.Error()
		}
		err := kv.SaveJSON(ctx, l.meta, lacksName, "what is lacking", text)
		if err == nil || errors.Is(err, kv.ErrFull) { // If the store is too full for the flag, startup detects that.
			saved = full
			return nil
		}
		return err
	})
	return nil
}
