package txn

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestDecide(t *testing.T) {
	t.Parallel()
	refused := errors.New("ERR no")
	foreign := func(f foreignSituation) situation { return situation{ending: endForeign, foreign: f} }
	fail := func(err error) decision { return decision{actFail, err} }
	move := func(err error) decision { return decision{actMove, err} }
	just := func(a action) decision { return decision{action: a} }
	keepWaiting := just(actKeepWaiting)
	for name, c := range map[string]struct {
		situation situation
		// want is for a new request, and wantOfWaiter for one that waits already.
		want, wantOfWaiter decision
	}{
		"done":           {situation{ending: endDone}, just(actCommit), just(actCommit)},
		"blocked":        {situation{ending: endBlocked}, just(actBlock), keepWaiting},
		"missed":         {situation{ending: endMissed}, just(actFetch), just(actFetch)},
		"long":           {situation{ending: endLong}, just(actDetach), just(actDetach)},
		"long but brief": {situation{ending: endLong, brief: true}, fail(work.ErrBusy), keepWaiting},
		"locked":         {situation{ending: endLocked}, just(actPark), keepWaiting},
		"arriving":       {situation{ending: endArriving}, just(actPark), keepWaiting},
		"conflict":       {situation{ending: endConflict, err: errConflict}, fail(errConflict), fail(errConflict)},
		"unavailable":    {situation{ending: endUnavailable, err: kv.ErrFull}, fail(kv.ErrFull), keepWaiting},
		"failed":         {situation{ending: endFailed, err: refused}, fail(refused), fail(refused)},

		"journal 0 pulls for several groups": {foreign(foreignSituation{holder: 2, pulls: maxPulls}), just(actPull), just(actPull)},
		"journal 0 sends one group away":     {foreign(foreignSituation{holder: 2, group: 5}), move(format.MovedError{To: 2}), move(format.MovedError{To: 2})},
		"a home pulls from another":          {foreign(foreignSituation{journal: 1, holder: 2, group: 5}), just(actPull), just(actPull)},
		"a home pulls a group in steady use": {foreign(foreignSituation{journal: 1, group: 5, steady: true}), just(actPull), just(actPull)},
		"a home leaves a rare group":         {foreign(foreignSituation{journal: 1, group: 5}), move(format.MovedError{}), move(format.MovedError{})},
		"a home gives up several groups":     {foreign(foreignSituation{journal: 1, holder: 2}), move(format.ErrSpans), move(format.ErrSpans)},
		"a pausing home does not pull":       {foreign(foreignSituation{journal: 1, holder: 2, group: 5, pausing: true}), move(format.ErrSpans), move(format.ErrSpans)},
		"a home stops pulling":               {foreign(foreignSituation{journal: 1, holder: 2, group: 5, pulls: maxPulls}), move(format.ErrSpans), move(format.ErrSpans)},
	} {
		for waits, want := range map[bool]decision{false: c.want, true: c.wantOfWaiter} {
			s := c.situation
			s.waits = waits
			if got := decide(s); got != want {
				t.Errorf("%s, waits=%t: got %+v, want %+v", name, waits, got, want)
			}
		}
	}
}

func TestEndingOfAnError(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		want ending
	}{
		{nil, endDone},
		{errMissed, endMissed},
		{errLong, endLong},
		{errLocked, endLocked},
		{errArriving, endArriving},
		{&foreignItem{holder: 1}, endForeign},
		{errConflict, endConflict},
		{errLate, endUnavailable},
		{format.ErrEvicting, endUnavailable},
		{work.ErrBusy, endUnavailable},
		{format.ErrSpans, endFailed},
		{kv.ErrConflict, endFailed},
		{ErrUnblocked, endFailed},
	} {
		if got := endingOf(c.err); got != c.want {
			t.Errorf("%v: got %d, want %d", c.err, got, c.want)
		}
	}
}
