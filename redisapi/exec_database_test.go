package redisapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
)

// interruptedNode is a node whose next listing, scan or count is followed by something that another client does.
type interruptedNode struct {
	*fake
	next atomic.Pointer[func()]
}

func startInterrupted(t *testing.T) (n *interruptedNode, addr string) {
	n = new(interruptedNode)
	n.fake = newFakeWith(t, fakenode.Options{Cluster: command.Cluster{Keys: n}})
	n.AfterScan.Store(new(n.interrupt))
	return n, start(t, n, Config{})
}

func (n *interruptedNode) interrupt() {
	if f := n.next.Swap(nil); f != nil {
		(*f)()
	}
}

func (n *interruptedNode) Atomic(build node.PageBuilder) node.PageSource { return build.From(n.List) }

func (n *interruptedNode) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	defer n.interrupt()
	return n.fake.List(ctx, req)
}

// Count has exact counts of database 0.
func (n *interruptedNode) Count(ctx context.Context) ([]node.KeyCount, error) {
	defer n.interrupt()
	page, err := n.fake.List(ctx, node.ListRequest{Limit: 1000})
	return []node.KeyCount{{Keys: int64(len(page.Entries)), Agreed: true}}, err
}

func (r *raw) wantEach(t *testing.T, commands, wantEnd string) {
	t.Helper()
	if got := r.each(t, commands); !strings.HasSuffix(got, wantEnd) {
		t.Errorf("%s: got %q, want it to end with %q", commands, got, wantEnd)
	}
}

func TestWatchGuardsTheCommandsAfterAListingOrFlush(t *testing.T) {
	t.Parallel()
	for _, middle := range []string{"DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY", "FLUSHDB", "FLUSHALL"} {
		n, addr := startInterrupted(t)
		c, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
		c.each(t, "SET n 1;WATCH n")
		n.next.Store(new(func() { other.do(t, "SET", "n", "theirs") }))
		c.wantEach(t, "MULTI;"+middle+";SET n 2;EXEC;GET n", "+QUEUED *-1 $6 theirs")
	}
}

func TestNobodySeesTheMiddleOfATransactionThatFlushes(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	writer, reader := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	writer.do(t, "SET", "k", "0")
	var finished atomic.Bool
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		defer finished.Store(true)
		for range 200 {
			writer.wantEach(t, "MULTI;FLUSHDB;SET k 1;EXEC", "*2 +OK +OK")
		}
	})
	for !finished.Load() {
		if got := reader.each(t, "GET k"); got == "$-1" {
			t.Fatal("the key is missing")
		}
	}
}

func TestFlushHidesAKeyThatItsListingHasMissed(t *testing.T) {
	t.Parallel()
	for read, want := range map[string]string{"GET late": "$-1", "EVAL return(redis.call('exists','late')) 0": ":0"} {
		n, addr := startInterrupted(t)
		c, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
		n.next.Store(new(func() { other.do(t, "SET", "late", "1") }))
		c.wantEach(t, "MULTI;FLUSHDB;DBSIZE;"+read+";EXEC;EXISTS late", "*3 +OK :0 "+want+" :0")
	}
}

func TestSizeInATransactionCountsAKeyThatAnotherClientHasJustCreated(t *testing.T) {
	t.Parallel()
	n, addr := startInterrupted(t)
	c, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	n.next.Store(new(func() { other.do(t, "SET", "k", "1") }))
	c.wantEach(t, "MULTI;DBSIZE;INCR k;DBSIZE;EXEC", "*3 :1 :2 :1")
}

func TestListingsAndFlushesInATransactionNeedTheirPermissions(t *testing.T) {
	t.Parallel()
	const scoped, reader = "fedcba9876543210fedcba9876543210", "00112233445566778899aabbccddeeff"
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "s sha256:%x read write prefix=app/\nr sha256:%x read",
		sha256.Sum256([]byte(scoped)), sha256.Sum256([]byte(reader)))); err != nil {
		t.Fatal(err)
	}
	addr := start(t, newFake(t), Config{Accepts: func(string) bool { return false }, Clients: &clients})
	for _, token := range []string{scoped, reader} {
		c := dialRaw(t, "tcp", addr)
		c.each(t, "AUTH "+token+";SET app/a 1")
		const commands = "KEYS *;KEYS app/*;SCAN 0;SCAN 0 MATCH app/*;RANDOMKEY;DBSIZE;SCRIPT FLUSH;GET app/a"
		c.wantEach(t, "MULTI;"+commands+";EXEC", "*8 "+c.each(t, commands))
		for _, flush := range []string{"FLUSHDB", "FLUSHALL"} {
			c.do(t, "MULTI")
			c.wantReply(t, "-NOPERM", flush)
			c.do(t, "SET", "app/a", "2")
			c.wantReply(t, "-EXECABORT", "EXEC")
			c.wantReply(t, "1", "GET", "app/a")
		}
	}
}

func TestInfoInATransactionDoesNotShowLaterWrites(t *testing.T) {
	t.Parallel()
	_, addr := startInterrupted(t)
	c := dialRaw(t, "tcp", addr)
	c.do(t, "SET", "a", "1")
	c.wantEach(t, "MULTI;INFO keyspace;SET b 1;INFO keyspace;EXEC", "db0:keys=1,expires=0,avg_ttl=0 +OK $44 # Keyspace db0:keys=2,expires=0,avg_ttl=0")
}
