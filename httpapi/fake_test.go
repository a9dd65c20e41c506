package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

// fake is a node in memory. Its func fields, if set, run before the default behavior. A test
// that serves it on a real connection must modify it through change.
type fake struct {
	*fakenode.Node

	mu     sync.Mutex // guards the fields below in tests that use change
	ring   *ring.Ring
	next   *ring.Ring
	status node.Status

	do             func(ctx context.Context, op *kv.Op) error // an error fails the operation
	leave          func() error
	forget         func(name string, force bool) error
	relayout       func(ring.Layout) error
	copies         func(n int) error
	acked          int // Receipt.Answered of a failed operation
	list           func(req node.ListRequest) error
	load           func(rec *node.Record) error // an error fails the record
	ready, reaches error
}

func newFake(t testing.TB) *fake {
	t.Helper()
	r, err := ring.New(ring.Record{
		Version: 17, Cluster: "c1", Partitions: 8, Replicas: 1,
		Members: []ring.Member{{Name: "n1", Weight: 1, Zone: "z1"}, {Name: "n2", Weight: 1}},
	})
	if err != nil {
		t.Fatal(err)
	}
	n := fakenode.Start(t, fakenode.Options{
		Transactions: txn.Config{Functions: Functions()},
		VersionOf:    func(n uint64) kv.Version { return kv.Version{Time: 0x0190_0000_0000_0000 + n<<16, Node: 7} },
	})
	return &fake{Node: n, ring: r, status: node.Status{State: health.OK}}
}

// change calls set with f.mu held.
func (f *fake) change(set func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	set()
}

// field reads a field of f with f.mu held.
func field[T any](f *fake, at *T) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	return *at
}

func (f *fake) Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply {
	reply := node.Reply{Owner: "n2"}
	if op.Need > 3 {
		reply.Err = fmt.Errorf("%d: %w, which is 3", op.Need, node.ErrBadNeed)
		return reply
	}
	reply.Receipt = receiptOf(op.Need)
	if do := field(f, &f.do); do != nil {
		reply.Err = do(ctx, op)
		if reply.Err != nil {
			reply.Receipt.Answered = field(f, &f.acked)
			return reply
		}
	}
	receipt := reply.Receipt
	reply.Result = f.Node.Do(ctx, op, dst).Result
	switch {
	case op.Verb == kv.Get:
		receipt.Answered = receipt.Need
		receipt.Repaired = 1
	case reply.Err == nil:
		receipt.Answered = 3
		receipt.Durable = 2
		receipt.Hinted = 1
	}
	reply.Receipt = receipt
	return reply
}

// receiptOf returns the receipt for a key with three replicas.
func receiptOf(need int) kv.Receipt {
	r := kv.Receipt{N: 3, Need: need, Ring: 17}
	switch need {
	case 0:
		r.Need = 2
	case kv.All:
		r.Need = 3
	}
	return r
}

func (f *fake) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range ops {
		replies[i] = f.Do(ctx, &ops[i], nil)
	}
	return replies
}

func (f *fake) Atomic(build node.PageBuilder) node.PageSource { return build.From(f.List) }

func (f *fake) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	if list := field(f, &f.list); list != nil {
		if err := cmp.Or(list(req), ctx.Err()); err != nil {
			return node.Page{}, err
		}
	}
	after, err := base64.URLEncoding.DecodeString(req.Cursor)
	if err != nil {
		return node.Page{}, node.ErrBadCursor
	}
	req.Cursor = string(after)
	req.Limit = min(req.Limit, 1000) // Pages may be short.
	page, err := f.Node.List(ctx, req)
	page.Cursor = base64.URLEncoding.EncodeToString([]byte(page.Cursor))
	return page, err
}

func (f *fake) Snapshot(_ context.Context, visit func(*kv.Entry) bool) error {
	for _, e := range f.Live() {
		if !visit(&e) {
			break
		}
	}
	return nil
}

func (f *fake) Status(context.Context) (node.Status, error) { return f.status, f.Ready() }

func (f *fake) Explain(_ context.Context, key []byte) (node.Explanation, error) {
	e := f.Entries[string(key)]
	return node.Explanation{
		Partition: 3, Owner: "n2", Ring: 17,
		Replicas: []node.ReplicaState{
			{Name: "n2", HTTP: "127.0.0.1:8081", Alive: true, State: "live", Version: e.Version},
			{Name: "n1", HTTP: "127.0.0.1:8080", State: "unknown"},
		},
	}, f.Ready()
}

func (f *fake) Leave(context.Context, node.ChangeOptions) error { return f.leave() }

func (f *fake) Forget(_ context.Context, name string, force bool, _ node.ChangeOptions) error {
	return f.forget(name, force)
}

func (f *fake) SetReplicas(_ context.Context, n int, _ node.ChangeOptions) error { return f.copies(n) }

func (f *fake) PlanReplicas(_ context.Context, n int) (node.ReplicasPlan, error) {
	return node.ReplicasPlan{
		Members: 5, From: 3, To: n, Copies: 5, Made: 16, BytesToCopy: 1600, Spare: 2, Absent: 2,
	}, f.copies(n)
}

func (f *fake) SetLayout(_ context.Context, layout ring.Layout, _ node.ChangeOptions) error {
	if f.relayout == nil {
		return nil
	}
	return f.relayout(layout)
}

func (f *fake) PlanLayout(ctx context.Context, layout ring.Layout) (node.LayoutPlan, error) {
	return node.LayoutPlan{To: layout, Changes: true, Moved: 16, BytesToCopy: 1600}, f.SetLayout(ctx, layout, node.ChangeOptions{})
}

func (f *fake) CancelRebalance(context.Context) ([]string, error) {
	return []string{"n2 remains a member."}, nil
}

func (f *fake) Ring() *ring.Ring              { return f.ring }
func (f *fake) NextRing() *ring.Ring          { return f.next }
func (f *fake) Serves() error                 { return field(f, &f.ready) }
func (f *fake) Ready() error                  { return field(f, &f.ready) }
func (f *fake) Reaches() error                { return field(f, &f.reaches) }
func (f *fake) Started() error                { return field(f, &f.ready) }
func (f *fake) Name() string                  { return "n1" }
func (f *fake) HTTPAddr(member string) string { return member + ".test:8080" }

// fakeLoad is a bulk load into a fake.
type fakeLoad struct {
	f      *fake
	ctx    context.Context
	report func(node.Failure)

	mu             sync.Mutex // guards the counts
	stored, failed int64
	existing       int64
}

func (f *fake) Load(ctx context.Context, report func(node.Failure)) Load {
	return &fakeLoad{f: f, ctx: ctx, report: report}
}

func (l *fakeLoad) Add(rec node.Record) error {
	if l.ctx.Err() != nil {
		return l.ctx.Err()
	}
	if l.f.load != nil {
		if err := l.f.load(&rec); err != nil {
			l.count(&l.failed)
			l.report(node.Failure{Line: rec.Line, Err: err})
			return nil
		}
	}
	op := &kv.Op{
		Verb: kv.Put, Entry: kv.Entry{Key: rec.Key, Value: rec.Value, ContentType: strings.Clone(rec.ContentType), Expires: rec.Expires}, Need: rec.Need,
	}
	if rec.Create {
		op.If = &kv.Condition{NoneMatchAny: true}
	}
	if l.f.Do(context.WithoutCancel(l.ctx), op, nil).Err != nil {
		l.count(&l.existing)
		return nil
	}
	l.count(&l.stored)
	return nil
}

func (l *fakeLoad) count(n *int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*n++
}

func (l *fakeLoad) get(n *int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return *n
}

func (l *fakeLoad) Stored() int64   { return l.get(&l.stored) }
func (l *fakeLoad) Failed() int64   { return l.get(&l.failed) }
func (l *fakeLoad) Existing() int64 { return l.get(&l.existing) }
func (l *fakeLoad) Close() error    { return l.ctx.Err() }

// fill stores text under n keys that begin with prefix.
func (f *fake) fill(prefix string, n int) {
	for i := range n {
		f.Do(context.Background(), &kv.Op{Verb: kv.Put, Entry: kv.Entry{
			Key: fmt.Appendf(nil, "%s%d", prefix, i), Value: bytes.Repeat([]byte("x"), 100), ContentType: service.TextType,
		}}, nil)
	}
}

// serve returns a server that uses f as its node.
func (f *fake) serve(t testing.TB, cfg Config) *Server {
	t.Helper()
	return serveNode(t, f, cfg)
}

func (f *fake) Engines() service.Engines { return service.Engines{Transactions: f.Layer} }

func serveNode(t testing.TB, n Node, cfg Config) *Server {
	t.Helper()
	s, err := New(cfg, n, hclog.NewNullLogger(), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// ask sends a request to s and returns the response. Headers have the form "Name: value". It panics if openapi.yaml
// does not describe the response.
func ask(s *Server, method, target, body string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	if err := checkDescribed(s, r, body, w); err != nil {
		panic(fmt.Sprintf("%s %s %q: %d %s\nopenapi.yaml does not have that: %v", method, target, body, w.Code, w.Body, err))
	}
	return w
}

// header returns the value of a response header whatever its case.
func header(w *httptest.ResponseRecorder, name string) string {
	for have, values := range w.Header() {
		if strings.EqualFold(have, name) {
			return strings.Join(values, "|")
		}
	}
	return ""
}

// newRecorder returns a ResponseWriter that has no connection.
func newRecorder() *httptest.ResponseRecorder { return httptest.NewRecorder() }

var errUnavailableForTest = fmt.Errorf("test: %w", peer.ErrUnavailable)
