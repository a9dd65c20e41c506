package redisapi

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

// randomPipeline returns inline commands that mix jobs with requests that cannot be part of one.
func randomPipeline(dice *rand.Rand, length int) (lines []string) {
	jobs := []string{
		"SET $a 1", "GET $a", "INCR $a", "DEL $a $b", "RPUSH $a x y", "LPOP $a", "HSET $a f 1", "HGETALL $a", "ZADD $a 1.5 m", "ZSCORE $a m",
		"RENAME $a $b", "MGET $a $b", "SET $a 2 NO", "MULTI;INCR $a;GET $b;HGETALL $a;EXEC", "MULTI;TYPE $a;EXEC", "MULTI;BLPOP $a 0;EXEC",
		`EVAL "return {redis.call('exists', KEYS[1]), redis.call('incr', 'n' .. KEYS[2])}" 2 $a $b`,
		`EVAL "return redis.error_reply('MINE no')" 0`, "EVALSHA 0000000000000000000000000000000000000000 0",
		"PUBLISH c m", "SPUBLISH c m", "ECHO $a", "SELECT 3", "SELECT 16", "MULTI;PUBLISH c m;INCR $a;PUBLISH c n;GET $b;EXEC",
	}
	others := []string{"PING", "GET", "SELECT 1", "SELECT 0", "MULTI;EXEC", "MULTI;SET $a 3;DISCARD", "MULTI;GET;EXEC", "MULTI;SELECT 2;INCR $a;EXEC",
		"MULTI;PUBLISH c m;EXEC", "EXEC", "WATCH $a;MULTI;INCR $b;EXEC", "RPUSH ready 1;BLPOP ready 0"}
	for len(lines) < length {
		line := jobs[dice.IntN(len(jobs))]
		if dice.IntN(25) == 0 {
			line = others[dice.IntN(len(others))]
		}
		keys := dice.Perm(5)
		line = strings.NewReplacer("$a", fmt.Sprint("k", keys[0]), "$b", fmt.Sprint("k", keys[1])).Replace(line)
		lines = append(lines, strings.Split(line, ";")...)
	}
	return lines
}

func TestPipelinedJobsMatchRedis(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"2", "3"} {
		n := newFake(t)
		conns := [...]*raw{dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, n, Config{}))}
		lines := randomPipeline(rand.New(rand.NewPCG(1, uint64(protocol[0]))), 1500)
		for _, c := range conns {
			c.do(t, "HELLO", protocol)
			if _, err := io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
				t.Fatal(err)
			}
		}
		for i, line := range lines {
			if want, got := conns[0].reply(t), conns[1].reply(t); got != want {
				t.Fatalf("RESP%s, after %q: %s: got %q, want %q", protocol, lines[max(0, i-4):i], line, got, want)
			}
		}
		if stats := n.Layer.Stats(); stats.Requests < 4*stats.Commits {
			t.Errorf("%d transactions took %d commits", stats.Requests, stats.Commits)
		}
	}
}

func TestPipelinedJobsKeepTheOrderOfMessagesAndErrors(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c, subscriber := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	subscriber.do(t, "SUBSCRIBE", "c")
	const script = `EVAL "redis.call('publish', 'c', redis.call('incr', KEYS[1]))" 2 a b` + "\r\n"
	if _, err := io.WriteString(c, "CLIENT REPLY SKIP\r\n"+strings.Repeat(script, 3)+"GET a\r\n*x\r\n"); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(c.in); err != nil || string(rest) != "$-1\r\n$-1\r\n$1\r\n3\r\n-ERR Protocol error: invalid multibulk length\r\n" {
		t.Errorf("the pipeline's remaining replies: got %q, %v; want nil, nil, 3 and a protocol error", rest, err)
	}
	for _, want := range []string{"1", "2", "3"} {
		if got := subscriber.reply(t); !strings.HasSuffix(got, "\r\n"+want+"\r\n") {
			t.Errorf("got the message %q, want %s", got, want)
		}
	}
}
