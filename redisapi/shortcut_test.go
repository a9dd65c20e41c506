package redisapi

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
)

func TestShortcutsMatchRedis(t *testing.T) {
	t.Parallel()
	commands := []string{
		"SET $a 1", "SET $a 2 NX", "SET $a 2 NO", "GET $a", "INCR $a", "DEL $a", "RPUSH $a x y", "LPOP $a", "HSET $a f 1", "HGETALL $a",
		"ZADD $a 1.5 m", "ZSCORE $a m", "EXISTS $a", "PERSIST $a", "TYPE $a", "MULTI;DEL $a;INCR $a;EXEC",
	}
	firsts := []string{"GET", "PUBLISH c m", "SET k0 1;GET k0", "SELECT 1", "SELECT 0"}
	for _, protocol := range []string{"2", "3"} {
		n := newTransactionalWith(t, txn.Config{}, command.Cluster{}, func(l *txn.Layer) {
			l.MeasureDistanceWith(func() time.Duration { return time.Millisecond })
			l.AllowShortcutsWhile(func() bool { return true })
		})
		conns := [...]*raw{dialRaw(t, "unix", redisServer(t)), dialRaw(t, "tcp", start(t, n, Config{}))}
		for _, c := range conns {
			c.do(t, "HELLO", protocol)
		}
		dice := rand.New(rand.NewPCG(2, uint64(protocol[0])))
		deadline := time.Now().Add(time.Minute) // A slow machine pauses the shortcuts.
		for round := 0; round < 50 || n.layer.Stats().Commits == 0; round++ {
			if n.layer.Stats().Commits == 0 && time.Now().After(deadline) {
				t.Fatal("no pipeline took a shortcut")
			}
			text := firsts[round%len(firsts)]
			for range 7 { // They are too few for the route Sequence.
				text += ";" + strings.ReplaceAll(commands[dice.IntN(len(commands))], "$a", fmt.Sprint("k", dice.IntN(4)))
			}
			for _, c := range conns {
				if _, err := io.WriteString(c, strings.ReplaceAll(text+";", ";", "\r\n")); err != nil {
					t.Fatal(err)
				}
			}
			for line := range strings.SplitSeq(text, ";") {
				if want, got := conns[0].reply(t), conns[1].reply(t); got != want {
					t.Fatalf("RESP%s, %s in %q: got %q, want %q", protocol, line, text, got, want)
				}
			}
		}
	}
}
