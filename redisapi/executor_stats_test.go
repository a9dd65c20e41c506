package redisapi

import "testing"

func TestLongScriptCountsAsOneRequestOfABusyExecutor(t *testing.T) {
	t.Parallel()
	n := newFake(t)
	c := dialRaw(t, "tcp", start(t, n, Config{}))
	c.do(t, "EVAL", "redis.call('incr', KEYS[1]) for i = 1, 2e6 do end return redis.call('incr', KEYS[2])", "2", "a", "b")
	c.do(t, "RENAME", "a", "b") // The script's batch is counted before this one starts.
	s := n.Layer.Stats()
	if s.LongRunning == 0 || s.Busy < s.LongRunning {
		t.Errorf("the script has run in the background for %v, and the executor was busy for %v", s.LongRunning, s.Busy)
	}
	if s.Requests > 2 {
		t.Errorf("2 commands count as %d requests", s.Requests)
	}
}
