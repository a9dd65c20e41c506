package service

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	m.Run()
}

// fakeNode keeps entries in a map, and runs updates with the functions of package command.
type fakeNode struct {
	fakenode.Base
	entries   map[string]kv.Entry
	functions map[string]kv.Func
	err       error    // of every operation
	calls     []int    // the number of operations in each
	verbs     []string // or the functions of updates
}

func newFakeNode() *fakeNode {
	return &fakeNode{entries: map[string]kv.Entry{}, functions: command.Functions()}
}

func (f *fakeNode) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	return f.DoAll(ctx, []kv.Op{*op})[0]
}

func (f *fakeNode) DoAll(_ context.Context, ops []kv.Op) (replies []node.Reply) {
	f.calls = append(f.calls, len(ops))
	for i := range ops {
		replies = append(replies, node.Reply{Result: f.do(&ops[i])})
	}
	return replies
}

func (f *fakeNode) do(op *kv.Op) kv.Result {
	e, found := f.entries[string(op.Key)]
	if namespace.Of(op.Key) != namespace.Internal {
		f.verbs = append(f.verbs, op.Verb.String())
	}
	switch {
	case f.err != nil:
		return kv.Result{Err: f.err}
	case op.Verb == kv.Put:
		f.entries[string(op.Key)] = kv.Entry{Value: slices.Clone(op.Value), Version: kv.Version{Time: 1}}
		return kv.Result{Existed: found}
	case op.Verb == kv.Update:
		var old *kv.Entry
		if found {
			old = &e
		}
		if namespace.Of(op.Key) != namespace.Internal {
			f.verbs[len(f.verbs)-1] = op.Change.Func
		}
		next, answer, err := f.functions[op.Change.Func](old, op.Change.Args, time.Now().UnixMilli())
		if err == nil && next != nil {
			f.entries[string(op.Key)] = *next
		}
		return kv.Result{Entry: kv.Entry{Value: answer}, Err: err}
	case !found:
		return kv.Result{Err: kv.ErrNotFound}
	}
	return kv.Result{Entry: e}
}

func (f *fakeNode) Atomic(build node.PageBuilder) node.PageSource { return build.From(f.List) }

func (*fakeNode) List(context.Context, node.ListRequest) (node.Page, error) {
	return node.Page{Complete: true}, nil
}

func (*fakeNode) Engines() Engines { return Engines{} }

// withExecutor is a node whose cluster runs transactions. Its layer only says so.
type withExecutor struct{ *fakeNode }

type enabled struct{ txn.NoNode }

func (enabled) Enabled() error { return nil }

func (withExecutor) Engines() Engines {
	layer := txn.New(txn.Config{})
	layer.Attach(enabled{})
	return Engines{Transactions: layer}
}

func newService(n Node, memory *budget.Budget) *Service {
	return New(Config{
		Limits: Limits{Key: 1024, Value: 1 << 20, Keys: 100, Reply: 1 << 20}, Memory: clientmem.New(memory, time.Second),
		Timeout: timelimit.Of(10 * time.Second), Now: time.Now, Logger: hclog.NewNullLogger(),
	}, n)
}

func open(t *testing.T, n Node) *Session {
	t.Helper()
	s := newService(n, budget.New(1<<30)).Open(t.Context(), new(clientmem.Room), auth.Cluster)
	t.Cleanup(s.Close)
	return s
}

func arguments(words ...string) (args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

// callOf parses a command line.
func callOf(line string) Call {
	c := Call{Args: arguments(strings.Fields(line)...)}
	if row, err := callable().Find(c.Args); err == nil {
		c.Data, c.Script = row.data, row.script
	}
	return c
}
