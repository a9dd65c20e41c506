package redisapi

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

func TestWatchDetectsWritesToAMissingKey(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ before, meanwhile, want, withOldNodes string }{
		{"PING", "PING", "*1", "*1"},
		{"SET k 1;DEL k", "GETDEL k", "*1", "*1"},
		{"SET k 1 PXAT 1", "PING", "*1", "*1"},
		{"PING", "SET k 1", "*-1", "*-1"},
		{"PING", "SET k 1;DEL k", "*-1", "*1"},
		{"SET k 1;DEL k", "SET k 1 PXAT 1", "*-1", "*1"},
		{"PING", "MULTI;SET k 1;DEL k;EXEC", "*-1", "*1"},
	} {
		for oldNodes, want := range map[bool]string{false: test.want, true: test.withOldNodes} {
			for _, queued := range []string{"SET k 2", "PING"} {
				f := newFake(t)
				f.fail = func(op *kv.Op) error {
					if oldNodes && op.If != nil && op.If.Tombstones {
						return feature.ErrDisabled
					}
					return nil
				}
				addr := start(t, f, Config{})
				c := dialRaw(t, "tcp", addr)
				c.pipeline(t, test.before+";WATCH k")
				dialRaw(t, "tcp", addr).pipeline(t, test.meanwhile)
				if got := c.pipeline(t, "WATCH k;MULTI;"+queued+";EXEC"); got != "+OK +OK +QUEUED "+want {
					t.Errorf("%+v, old nodes %v: transaction with %s: got %s, want +OK +OK +QUEUED %s", test, oldNodes, queued, got, want)
				}
			}
		}
	}
}
