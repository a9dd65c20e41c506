package redisapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

// hookedListing is a node whose scripts get their pages through a hook.
type hookedListing struct {
	*fake
	server *Server
	hook   func(context.Context, *node.Page) error
	pages  atomic.Int64
}

func withHookedListing(t *testing.T, test func(*testing.T, *hookedListing)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := new(hookedListing)
		n.fake = newFakeWith(t, fakenode.Options{Transactions: txn.Config{Memory: work.Fixed(16 << 20)}, Cluster: command.Cluster{Keys: n}})
		n.server = New(Config{}, n.fake, hclog.NewNullLogger())
		test(t, n)
	})
}

func (n *hookedListing) Atomic(build node.PageBuilder) node.PageSource { return build.From(n.List) }

func (n *hookedListing) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	n.pages.Add(1)
	page, err := n.fake.List(ctx, req)
	if err == nil {
		err = n.hook(ctx, &page)
	}
	return page, err
}

// want runs a scripting command, and checks that its reply, with spaces for line breaks, contains want.
func (n *hookedListing) want(t *testing.T, want, name string, args ...string) {
	t.Helper()
	session := n.server.service.Open(t.Context(), new(clientmem.Room), auth.Cluster)
	defer session.Close()
	all, line := service.ScriptCommands(), [][]byte{[]byte(name)}
	for _, arg := range args {
		line = append(line, []byte(arg))
	}
	reply, err := session.Scripting.Run(all[slices.IndexFunc(all, func(c *service.ScriptCommand) bool { return c.Name == name })], line)
	if got := strings.ReplaceAll(fmt.Sprint(string(reply.Append(nil)), err), "\r\n", " "); !strings.Contains(got, want) {
		t.Errorf("%s %q: got %q, want %q", name, args, got, want)
	}
}

func pauseListing(d time.Duration) func(context.Context, *node.Page) error {
	return func(ctx context.Context, _ *node.Page) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(d):
			return nil
		}
	}
}

func TestTransactionsCommitDuringAListingAndCorrectIt(t *testing.T) {
	withHookedListing(t, func(t *testing.T, n *hookedListing) {
		n.want(t, "+OK", "eval", "return redis.call('mset', 'k:deleted', 1, 'k:kept', 2, 'k:unused', 3, 'n', 0)", "0")
		n.hook = func(context.Context, *node.Page) error {
			n.want(t, ":1", "eval", "redis.call('del', 'k:deleted') redis.call('set', 'k:added', 4) return redis.call('incr', 'n')", "0")
			return nil
		}
		n.want(t, "*2 :2 $23 k:added,k:kept,k:unused ", "eval", `
			local n, keys = redis.call('incr', 'n'), redis.call('keys', 'k:*')
			redis.call('mget', 'k:deleted', 'k:kept', 'k:added')
			table.sort(keys)
			return {n, table.concat(keys, ',')}`, "0")
		if pages := n.pages.Load(); pages != 1 {
			t.Errorf("the script listed %d pages, want 1", pages)
		}
	})
}

func TestListingDoesNotCountAgainstTheTimeLimit(t *testing.T) {
	withHookedListing(t, func(t *testing.T, n *hookedListing) {
		const source = "redis.call('incr', 'n') local size = redis.call('dbsize') " + slowLua + "return {size, redis.call('get', 'n')}"
		n.hook = pauseListing(8 * command.MaxScriptTime)
		n.want(t, "*2 :1 $1 1 ", "eval", source, "0")
		n.hook = pauseListing(time.Hour)
		n.want(t, "nothing was changed: it exceeded the time limit", "eval", source, "0")
		n.want(t, "$1 1 ", "eval", "return redis.call('get', 'n')", "0")
	})
}

func TestFailedListingChangesNothing(t *testing.T) {
	withHookedListing(t, func(t *testing.T, n *hookedListing) {
		for want, hook := range map[string]func(context.Context, *node.Page) error{
			"CLUSTERDOWN":                 func(context.Context, *node.Page) error { return peer.ErrUnavailable },
			"ERR " + kv.ErrNoScan.Error(): func(context.Context, *node.Page) error { return kv.ErrNoScan },
			"not enough memory": func(_ context.Context, endless *node.Page) error {
				*endless = node.Page{Entries: slices.Repeat([]node.Listed{{Entry: kv.Entry{Key: make([]byte, 1000)}}}, 200)}
				return nil
			},
			"SCRIPT KILL": func(ctx context.Context, page *node.Page) error {
				n.want(t, "+OK", "script|kill", "kill")
				return pauseListing(time.Hour)(ctx, page)
			},
		} {
			n.hook = hook
			n.want(t, want, "eval", "redis.call('set', 'k', 1) return redis.pcall('keys', '*')", "0")
			n.want(t, ":0", "eval", "return redis.call('exists', 'k')", "0")
		}
	})
}
