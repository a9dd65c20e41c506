package service

import (
	"context"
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
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	m.Run()
}

// fakeNode records the calls of the service.
type fakeNode struct {
	*fakenode.Node
	calls []int    // the number of operations in each
	verbs []string // or the functions of updates
}

func newFakeNode(t testing.TB) *fakeNode {
	return &fakeNode{Node: fakenode.Start(t, fakenode.Options{})}
}

func (f *fakeNode) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	return f.DoAll(ctx, []kv.Op{*op})[0]
}

func (f *fakeNode) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	f.calls = append(f.calls, len(ops))
	for _, op := range ops {
		if namespace.Of(op.Key) == namespace.Internal {
			continue
		}
		verb := op.Verb.String()
		if op.Verb == kv.Update {
			verb = op.Change.Func
		}
		f.verbs = append(f.verbs, verb)
	}
	return f.Node.DoAll(ctx, ops)
}

func (f *fakeNode) Engines() Engines { return Engines{Transactions: f.Layer} }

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
