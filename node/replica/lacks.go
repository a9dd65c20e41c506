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

// A replica may lack what the others hold because its store refuses it: the disk is full,
// or smaller than theirs. Nothing is lost by it, but one copy less is there than there
// should be. So it is kept in mind, shown, and mended:
//
//  1. Who coordinates a write that others have taken leaves a hint for the replica that
//     has refused it, and offers it again now and then. So do comparisons.
//  2. A replica that refuses what is offered so knows that it lacks something. It does
//     until all was compared without its refusing anything.
//  3. It saves that, so that a node that is restarted over a full disk is not ready before
//     it holds its copies. One that was ready stays so, for it can be read.

const (
	// lacksName is what is saved of it in the node's store.
	lacksName = "lacks"
	// LackAge is for how long after its last refusal a node lacks something that cannot
	// compare what it holds.
	LackAge = time.Minute
)

// Lacks is why a store has refused an entry that other replicas hold.
type Lacks struct {
	meta kv.Metadata // of the store; nil where it keeps none

	mu    sync.Mutex // guards what follows
	why   error      // nil: it has refused none
	at    time.Time  // of the last refusal
	freed bool       // the store has gained space since then
}

// Refuses reports whether an error says that a store does not take an entry, and would
// not if it were asked again.
func Refuses(err error) bool { return errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrTooLarge) }

// Note notes what came of an entry that others hold.
func (l *Lacks) Note(err error) {
	if !Refuses(err) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.why, l.at = err, time.Now()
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

// Since returns why an entry was refused, unless that was before a moment.
func (l *Lacks) Since(compared time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at.Before(compared) {
		l.why = nil
	}
	return l.why
}

// load takes up what an earlier process knew.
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

// Watch says and saves when this node begins to lack something, and when it holds all again,
// until ctx ends. lacking says why it lacks something now; nil: it does not.
func (l *Lacks) Watch(ctx context.Context, logger hclog.Logger, lacking func() error) error {
	known, saved := false, lacking() != nil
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
		if err == nil || errors.Is(err, kv.ErrFull) { // a node that cannot save that is told so when it starts
			saved = full
			return nil
		}
		return err
	})
	return nil
}
