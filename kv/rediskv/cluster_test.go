package rediskv

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
)

// pretend is a fake server. It replies to each command with the line that answer returns, or not at all if that is
// empty.
func pretend(socket net.Conn, answer func(name string) string) {
	defer socket.Close()
	for in := redis.NewConn(socket, 0, 0); ; {
		words, err := redis.Strings(in.Receive())
		if err != nil {
			return
		}
		if line := answer(words[0]); line != "" {
			io.WriteString(socket, line+"\r\n")
		}
	}
}

// dialPipe connects to servers in this process.
func dialPipe(serve func(addr string, socket net.Conn)) dialFunc {
	return func(_ context.Context, addr string) (*conn, error) {
		near, far := net.Pipe()
		go serve(addr, far)
		return &conn{redis.NewConn(near, 0, 0).(redis.ConnWithTimeout), near}, nil
	}
}

// The seeds are a and b.
func TestClientFollowsASlotThroughMigrationAndFailover(t *testing.T) {
	t.Parallel()
	const has, silent, toA, toB, toC = ":1", "", "-MOVED 0 a:1", "-MOVED 0 b:1", "-MOVED 0 c:1"
	steps := []struct {
		what    string
		a, b, c string // each member's reply
		way     string // the members asked, in order; a capital stands for ASKING
		ok      bool
	}{
		{"its member is unknown", toC, toC, has, "ac", true},
		{"and then known", toC, toC, has, "c", true},
		{"it is moving", toC, has, "-ASK 0 b:1", "cBb", true},
		{"some keys are still there", toC, toC, has, "c", true},
		{"it has moved", toB, has, toB, "cb", true},
		{"its member hangs", toB, silent, toB, "b", false},
		{"nobody has taken over", toB, silent, toB, "cb", false},
		{"a replica has", has, silent, toA, "ca", true},
		{"that is cut off", "-CLUSTERDOWN", silent, has, "a", false},
		{"another has taken over", "-CLUSTERDOWN", silent, has, "c", true},
		{"all have failed", silent, silent, silent, "c", false},
		{"each is tried in turn", has, silent, silent, "b", false},
		{"until one answers", has, silent, silent, "a", true},
		{"members disagree", toB, toA, silent, "abab", false},
	}
	synctest.Test(t, func(t *testing.T) {
		var answers map[string]string
		var way string
		c := newClient(&target{hosts: []string{"a:1", "b:1"}}, dialPipe(func(addr string, socket net.Conn) {
			pretend(socket, func(name string) string {
				if name == "ASKING" {
					way += strings.ToUpper(addr[:1])
					return "+OK"
				}
				way += addr[:1]
				return answers[addr]
			})
		}))
		defer c.close()
		for _, step := range steps {
			answers, way = map[string]string{"a:1": step.a, "b:1": step.b, "c:1": step.c}, ""
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			reply, err := c.do(ctx, "EXISTS", "k")
			cancel()
			synctest.Wait()
			if way != step.way || (reply == int64(1)) != step.ok || !step.ok && !retryable(err) {
				t.Fatalf("%s: EXISTS = %v, %v via %q; want route %q, success = %t, and any error retryable",
					step.what, reply, err, way, step.way, step.ok)
			}
		}
	})
}

func TestResolveCompletesAnAddressFromTheMemberThatSentIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ named, from, want string }{
		{"10.0.0.2:2", "10.0.0.1:1", "10.0.0.2:2"},
		{"fd00::2:2", "[fd00::1]:1", "[fd00::2]:2"},
		{":2", "db:1", "db:2"},
		{"10.0.0.2:0", "db:1", "10.0.0.2:1"},
		{"127.0.0.1:2", "db:1", "db:2"},
		{"127.0.0.2:2", "localhost:1", "127.0.0.2:2"},
	} {
		if got := resolve(c.named, c.from); got != c.want {
			t.Errorf("resolve(%s, %s) = %s; want %s", c.named, c.from, got, c.want)
		}
	}
}

func TestOneReachableSeedIsEnoughToFindAllMasters(t *testing.T) {
	t.Parallel()
	seed, _, _ := strings.Cut(strings.TrimPrefix(commonCluster(t), "redis://"), ",")
	c := open(t, "redis://127.0.0.1:1,"+seed, Options{}).client.cluster
	if masters, err := c.masters(t.Context(), c.pickMember()); len(masters) != 3 || err != nil {
		t.Errorf("masters returned %d members, %v; want 3", len(masters), err)
	}
}

// Such a seed must not keep the store from opening.
func TestInspectMovesOnFromASeedThatIsStillLoading(t *testing.T) {
	t.Parallel()
	s := &Store{target: &target{hosts: []string{"a:1", "b:1"}}}
	s.client = newClient(s.target, dialPipe(func(addr string, socket net.Conn) {
		pretend(socket, func(name string) string {
			switch {
			case name == "INFO":
				return "+redis_mode:cluster"
			case name == "CONFIG":
				return "*0"
			case addr == "a:1":
				return "-LOADING Redis is loading the dataset in memory"
			}
			return "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$-1\r\n:1" // itself, without a host
		})
	}))
	defer s.client.close()
	s.inspect(t.Context())
	if err := s.inspect(t.Context()); err != nil {
		t.Errorf("the second inspect = %v; want nil", err)
	}
}
