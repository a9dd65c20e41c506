package claim

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestDiversionRefusesWritesForItsDuration(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	for asked, want := range map[time.Duration]time.Duration{0: MinDiversion, 3 * time.Second: 3 * time.Second, time.Hour: MaxDiversion} {
		var gate Gate
		if _, err := gate.Admit(&Diversions([]string{"k"}, asked)[0], new(kv.Entry), now); err != nil {
			t.Fatal(err)
		}
		write := &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k")}}
		end := now + want.Milliseconds()
		for at, refused := range map[int64]bool{now: true, end - 1: true, end: false} {
			if _, err := gate.Admit(write, new(kv.Entry), at); errors.Is(err, ErrClaimed) != refused {
				t.Errorf("%d ms into a diversion for %v: got %v", at-now, asked, err)
			}
		}
	}
}

func TestConditionOfADiversionNeverHolds(t *testing.T) {
	t.Parallel()
	op := Diversions([]string{"k"}, MinDiversion)[0]
	v := kv.Version{Time: 1, Node: 1}
	for _, e := range []kv.Entry{{}, {Version: v}, {Version: v, Deleted: true}, {Version: v, Expires: 1}} {
		if op.If.Holds(&e, 2) {
			t.Errorf("it holds for %+v", e)
		}
	}
}
