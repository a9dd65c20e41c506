package redisapi

import "testing"

func TestWatchDetectsWritesToAMissingKey(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ before, meanwhile, want string }{
		{"PING", "PING", "*1"},
		{"SET k 1;DEL k", "GETDEL k", "*1"},
		{"SET k 1 PXAT 1", "PING", "*1"},
		{"PING", "SET k 1", "*-1"},
		{"PING", "SET k 1;DEL k", "*-1"},
		{"SET k 1;DEL k", "SET k 1 PXAT 1", "*-1"},
		{"PING", "MULTI;SET k 1;DEL k;EXEC", "*-1"},
	} {
		for _, queued := range []string{"SET k 2", "PING"} {
			addr := start(t, newFake(t), Config{})
			c := dialRaw(t, "tcp", addr)
			c.pipeline(t, test.before+";WATCH k")
			dialRaw(t, "tcp", addr).pipeline(t, test.meanwhile)
			if got := c.pipeline(t, "WATCH k;MULTI;"+queued+";EXEC"); got != "+OK +OK +QUEUED "+test.want {
				t.Errorf("%+v: transaction with %s: got %s, want +OK +OK +QUEUED %s", test, queued, got, test.want)
			}
		}
	}
}
