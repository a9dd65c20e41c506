package migrate

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
)

// markCopied gives the shard a checkpoint, as release d0a25a59 stores it.
func (f *fixture) markCopied() {
	loaded := checkpoint{Position: Position{ID: "id"}}
	f.must(f.target.do(f.t.Context(), dropOrigin(0), loaded.save(0)))
}

func (f *fixture) storedState() state {
	s, err := f.target.state(f.t.Context())
	f.must(err)
	return s
}

func TestARunAfterClientsHaveWrittenOnlyRestoresTTLs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.must(f.replicate("SET overdue 1 PXAT 5; SET balance 100"))
	f.markCopied()
	f.must(f.target.checkUnused(t.Context(), f.storedState()))
	f.want("HDEL "+stateKey+" "+fieldWrittenUntil, "1")
	f.must(f.target.checkUnused(t.Context(), f.storedState()))

	f.want("HSET "+stateKey+" "+fieldWrittenUntil+" 1000", "1") // The import stopped long ago.
	f.want("INCRBY balance 50", "150")
	for range 2 { // The first run writes, which must not hide the evidence from the second.
		err := NewFollower(f.source, f.target.connect, t.Logf).Run(t.Context())
		if _, inUse := errors.AsType[inUseError](err); !inUse {
			t.Errorf("got %v", err)
		}
		f.want("MGET balance overdue", `["150",null]`)
	}
}

func TestAFailedImportCanResumeUntilARestoredTTLExpires(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	soon := time.Now().Add(30 * time.Minute).Unix()
	f.must(f.replicate("SET k 1 EXAT " + itoa(soon)))
	f.must(f.cleanUp(t.Context(), false))
	if s := f.storedState(); s.number(fieldSafeUntil) != soon || importstate.HoldsTTLs(s) {
		t.Errorf("the state is %v; want it released, and safe until %d", s, soon)
	}
}
