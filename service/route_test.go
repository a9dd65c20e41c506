package service

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/script"
	"github.com/thunderdb/thunderdb/txn"
)

func TestRouteOfCommands(t *testing.T) {
	t.Parallel()
	s := open(t, newFakeNode(t))
	for _, test := range []struct {
		line     string
		mayBlock bool
		want     Route
	}{
		{"GET a", true, PerKey},
		{"MSET a 1 b 2", true, AllKeys},
		{"SET a 1 NX", true, PerKey},
		{"LMOVE a a LEFT RIGHT", true, PerKey},
		{"LMOVE a b LEFT RIGHT", true, Executor},
		{"SORT a", true, PerKey},
		{"SORT a STORE b", true, Executor},
		{"RENAME a b", true, Executor},
		{"BLPOP a 0", true, Blocking},
		{"BLPOP a 0", false, PerKey},
		{"BLPOP a b 0", false, Executor},
		{"BLPOP a never", true, PerKey},
		{"XREAD STREAMS a 0", true, PerKey},
		{"XREAD BLOCK 1 STREAMS a 0", true, Blocking},
	} {
		call := callOf(test.line)
		job := Job{Data: call.Data, Args: call.Args, MayBlock: test.mayBlock}
		if got := s.Route(&job); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestRouteOfMulti(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, watch, lines string
		bytes              int
		want               Route
	}{
		{"one key", "", "INCR a;EXPIRE a 1", 0, OneKeyMulti},
		{"its watch", "a", "INCR a", 0, OneKeyMulti},
		{"another watch", "b", "INCR a", 0, Executor},
		{"two keys", "", "INCR a;INCR b", 0, Executor},
		{"a command of the connection", "", "INCR a;PING", 0, Executor},
		{"a script", "", "EVAL x 1 a", 0, Executor},
		{"many commands", "", strings.Repeat("INCR a;", maxUpdateCalls) + "INCR a", 0, Executor},
		{"many bytes", "", "INCR a", 17 << 20, Executor},
	} {
		job := Job{Bytes: test.bytes}
		for line := range strings.SplitSeq(test.lines, ";") {
			job.Multi = append(job.Multi, callOf(line))
		}
		s := open(t, newFakeNode(t))
		if err := s.Watched.Add(arguments(strings.Fields(test.watch)...)); err != nil {
			t.Fatal(err)
		}
		if got := s.Route(&job); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// roomy is a cluster with free space.
type roomy struct{ txn.NoNode }

func (roomy) Enabled() error            { return nil }
func (roomy) Room() (free, total int64) { return 1 << 40, 1 << 40 }

func TestRouteOfPipelines(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, lines string
		order       Order
		want        Route
	}{
		{"three turns", "SET a 1;INCR b;SADD c 1", AcrossKeys, Separate},
		{"four turns", "SET a 1;INCR b;SADD c 1;DEL d", AcrossKeys, Sequence},
		{"four turns on two keys", "SET a 1;INCR b;INCR a;DEL b", AcrossKeys, Sequence},
		{"writes between reads", "GET x;SET a 1;GET x;SET a 1;GET x;SET a 1;GET x;SET a 1", AcrossKeys, Sequence},
		{"more reads than writes", strings.Repeat("GET x;GET y;SET a 1;", 4) + "GET x", AcrossKeys, Sequence},
		{"one key", "SET a 1;INCR a;GET a;EXPIRE a 1;INCR a;DEL a", AcrossKeys, Separate},
		{"three keys with expiries", "INCR a;EXPIRE a 1;INCR b;EXPIRE b 1;INCR c;EXPIRE c 1", AcrossKeys, Separate},
		{"one batch", "SET a 1;SET b 1;SET c 1;SET d 1;SET e 1", AcrossKeys, Separate},
		{"two batches", "SET a 1;SET b 1;SET c 1;SET d 1;GET a", AcrossKeys, Sequence},
		{"a long batch", strings.Repeat("SET a 1;SET b 1;", 50) + "GET a", AcrossKeys, Separate},
		{"reads", strings.Repeat("GET a;HGET b f;TTL c;", 50) + "GET a", AcrossKeys, Separate},
		{"no order across keys", "SET a 1;INCR b;SADD c 1;DEL d", WithinKey, Separate},
		{"two transactions", "RENAME a b;RENAME b a", WithinKey, Sequence},
	} {
		s := open(t, newFakeNode(t))
		s.Transactions = txn.New(txn.Config{})
		s.Transactions.Attach(roomy{})
		s.Order = test.order
		var job Job
		for line := range strings.SplitSeq(test.lines, ";") {
			job.Pipeline = append(job.Pipeline, Part{Calls: []Call{callOf(line)}})
		}
		if got := s.Route(&job); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestScriptIsRoutedAgainAfterEachAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, routeScripts) // time stands still, so only instructions count against a budget
}

func routeScripts(t *testing.T) {
	for _, test := range []struct{ command, source, keys, operations, want string }{
		{"EVAL", "return redis.call('incr', 'a')", "1 a", "redis script", "1"},
		{"EVAL", "return redis.call('incr', 'b')", "1 a", "redis script,redis script", "1"},
		{"EVAL", "return redis.call('incr', 'a')", "0", "redis script", "1"},
		{"EVAL", "return 1", "0", "", "1"},
		{"EVAL_RO", "return redis.call('exists', 'a')", "1 a", "get", "0"},
		{"EVAL", "for i = 1, 6e4 do end return redis.call('incr', 'a')", "1 a", "redis script,get,get,redis script commit", "1"},
		{"EVAL", "redis.call('incr', 'a') return redis.call('incr', 'b')", "1 a", "redis script", "1"}, // The executor runs it.,
	} {
		n := newFakeNode(t)
		s := open(t, n)
		reply, _, err := s.Command(nil, arguments(append([]string{test.command, test.source}, strings.Fields(test.keys)...)...))
		if err != nil {
			reply = []byte(err.Error())
		}
		if got := strings.Join(n.verbs, ","); got != test.operations || !strings.Contains(string(reply), test.want) {
			t.Errorf("%q: got %s after the operations %q; want %s after %q", test.source, reply, got, test.want, test.operations)
		}
	}
}

func TestScriptThatDeclaresSeveralKeysGoesToTheExecutor(t *testing.T) {
	t.Parallel()
	s := open(t, newFakeNode(t))
	for keys, want := range map[string]Route{"0": LocalScript, "1 a": QuickScript, "2 a a": QuickScript, "2 a b": Executor} {
		step := command.Step{Kind: command.StepScript, Args: arguments(append([]string{"return 1"}, strings.Fields(keys)...)...)}
		if got := s.Route(&Job{script: s.Scripting.newRun(step, new(script.Program))}); got != want {
			t.Errorf("%s: got %v, want %v", keys, got, want)
		}
	}
}
