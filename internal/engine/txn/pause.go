package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// During a pause only journal 0 commits changes, so that one executor can keep a snapshot or clear a database.
// The pause's owner notifies the running executors, and later ones find it in the registry. It expires if its
// owner is silent, so an export checks it after its last read. A flush renews it, and deletes with an earlier deadline.

var errPauseLost = errors.New("other transaction journals have resumed, or an upgrade has started them")

// pausing is a pause as its owner has it. Its id is 0 in a cluster that could not have other journals yet.
type pausing struct {
	l  *Layer
	id uint64
}

// pauseOthers returns once only journal 0 commits changes, and optionally once the commits of the others are written back.
func (l *Layer) pauseOthers(ctx context.Context, writtenBack bool) (*pausing, error) {
	p := &pausing{l: l}
	if !l.cfg.Upgraded() {
		return p, nil
	}
	p.id = rand.Uint64() | 1
	r, err := l.changeRegistry(ctx, openPause, p.id)
	var running []*endpoint
	if err == nil {
		running, err = l.unresigned(ctx, r.started)
	}
	errs := make([]error, len(running))
	each(running, func(i int, at *endpoint) { errs[i] = at.pause(ctx, writtenBack) })
	if err = errors.Join(append(errs, err)...); err != nil {
		p.end(ctx)
		return nil, err
	}
	return p, nil
}

func (at *endpoint) pause(ctx context.Context, writtenBack bool) error {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(requestTimeout))
	defer cancel()
	req := Request{Program: pauseProgram}
	if writtenBack {
		req.Args = [][]byte{nil}
	}
	for wait := time.Millisecond; ; wait = min(2*wait, heartbeat) {
		answer, err := at.do(ctx, req)
		if err != nil || Decode(answer).Bool() {
			return err
		}
		sleep.For(ctx, wait) // the next request fails if ctx has ended
	}
}

// pauseJournal answers whether it has paused its executor and, with an argument, whether all is written back.
func pauseJournal(tx *Tx, args [][]byte) ([]byte, error) {
	e := tx.b.e
	if e.at.number == 0 {
		return nil, errMalformed
	}
	// Waiters that are arriving could have to move on, and would lose their order.
	e.pausing, e.paused = true, e.paused || len(e.migration.pulls) == 0
	clean := e.paused
	if clean && len(args) > 0 {
		for _, s := range e.cache.keys {
			clean = clean && !s.dirty && s.next == nil
		}
		for _, s := range e.cache.pages {
			clean = clean && !s.dirty && s.next == nil
		}
		e.writer.hurry = !clean
	}
	var answer Encoder
	answer.Bool(clean)
	return answer, nil
}

// check returns errPauseLost if another journal may have committed since the pause began.
func (p *pausing) check(ctx context.Context) error { return p.verify(p.l.readRegistry(ctx)) }

// renew is check, and gives the pause another snapshotTimeout.
func (p *pausing) renew(ctx context.Context) error {
	if p.id == 0 {
		return p.check(ctx)
	}
	return p.verify(p.l.changeRegistry(ctx, renewPause, p.id))
}

func (p *pausing) verify(r registry, err error) error {
	if err == nil && r.started != 0 && r.index(p.id) < 0 {
		return errPauseLost
	}
	return err
}

// end closes the pause, even if ctx has ended.
func (p *pausing) end(ctx context.Context) {
	if p.id != 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = p.l.changeRegistry(ctx, closePause, p.id) // otherwise it expires
	}
}
