package redisapi

import (
	"context"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// faulty returns a node on which the keys down, loading and lost fail.
func faulty(t *testing.T) *fake {
	f := newFake(t)
	f.Fail = func(_ context.Context, op *kv.Op) error {
		return map[string]error{
			"down": peer.NotSent(peer.ErrUnavailable), "loading": node.ErrNotReady, "lost": peer.ErrUnavailable,
		}[string(op.Key)]
	}
	return f
}

func TestErrorsAreRetryableOnlyIfNothingChanged(t *testing.T) {
	t.Parallel()
	for commands, want := range map[string]string{
		"INCR down":                       "-CLUSTERDOWN",
		"GET down;GET a;INCR loading":     "-CLUSTERDOWN $-1 -LOADING",
		"GET down;INCR a":                 "-UNAVAILABLE :1",
		"INCR a;GET loading":              ":1 -UNAVAILABLE",
		"GET down;INCR lost":              "-UNAVAILABLE -UNCERTAIN",
		"GET down;PUBLISH news 1":         "-UNAVAILABLE :0",
		"GET down;MULTI;INCR a;EXEC":      "-UNAVAILABLE +OK +QUEUED *1",
		"MULTI;INCR down;EXEC":            "+OK +QUEUED -CLUSTERDOWN",
		"WATCH down;MULTI;INCR a;EXEC":    "-CLUSTERDOWN +OK +QUEUED -EXECABORT",
		"SET lost 1;nosuch;EXPIRE lost 9": "-UNCERTAIN -ERR -UNCERTAIN",
		"SET down 1;GET down":             "-CLUSTERDOWN -CLUSTERDOWN",
		"DEL down a":                      "-CLUSTERDOWN",
		"MSET down 1 lost 1":              "-CLUSTERDOWN",
		"MSET down 1 loading 1":           "-CLUSTERDOWN",
	} {
		if got := dialRaw(t, "tcp", start(t, faulty(t), Config{})).pipeline(t, commands); got != want {
			t.Errorf("%s: %s, want %s", commands, got, want)
		}
	}
}

func TestCommandThatRunsPerKeyIsRetryableOnlyIfNoKeyChanged(t *testing.T) {
	t.Parallel()
	for commands, want := range map[string]string{
		"DEL down a":            "-UNCERTAIN",
		"MSET down 1 lost 1":    "-UNCERTAIN",
		"MSET down 1 loading 1": "-CLUSTERDOWN",
	} {
		s := New(Config{}, faulty(t), hclog.NewNullLogger())
		s.service.PerKeyCommands = true
		if got := dialRaw(t, "tcp", serve(t, s)).pipeline(t, commands); got != want {
			t.Errorf("%s: %s, want %s", commands, got, want)
		}
	}
}

func TestDefaultClientDoesNotRepeatPipelines(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), dial(t, start(t, faulty(t), Config{}), 3)
	for _, reads := range []int{0, 10_000} { // the write may arrive long after the error
		p := c.Pipeline()
		p.Get(ctx, "down")
		for range reads {
			p.Get(ctx, "other")
		}
		p.Incr(ctx, "n")
		_, err := p.Exec(ctx)
		if n := c.GetDel(ctx, "n").Val(); n != "1" || !redis.HasErrorPrefix(err, "UNAVAILABLE") {
			t.Errorf("pipeline with %d reads: got n = %s, %v; want 1 and UNAVAILABLE", reads, n, err)
		}
	}
}

func TestDefaultClientRetriesOnlyUnexecutedWrites(t *testing.T) {
	t.Parallel()
	for failure, retried := range map[error]bool{peer.ErrUnavailable: false, peer.NotSent(peer.ErrUnavailable): true} {
		f, results := newFake(t), make(chan error, 1)
		results <- failure
		close(results)
		f.Fail = func(context.Context, *kv.Op) error { return <-results }
		if err := dial(t, start(t, f, Config{}), 3).Incr(t.Context(), "n").Err(); (err == nil) != retried {
			t.Errorf("INCR that first fails with %v: got %v, want a successful retry = %t", failure, err, retried)
		}
	}
}
