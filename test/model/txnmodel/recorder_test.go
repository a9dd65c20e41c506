package txnmodel

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	engine "github.com/thunderdb/thunderdb/txn"
)

var (
	keyNames = [numKeys]string{"a", "b"}
	headKey  = namespace.Internal.Key([]byte(claim.HeadName))
)

// errUnconfirmed leaves a peek open, because its entry may reach a quorum later or never.
var errUnconfirmed = errors.New("only one replica has answered")

// recorder collects the calls of one run. It is safe for concurrent use.
type recorder struct {
	clock atomic.Int64 // orders the beginnings and ends of calls

	mu    sync.Mutex // guards calls
	calls trace
}

func (r *recorder) now() int { return int(r.clock.Add(1)) }

// add records a call that has just returned. Any error makes its outcome unknown.
func (r *recorder) add(c call, err error) {
	c.end = r.now()
	if err != nil {
		c.end = never
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, c)
}

// since returns the calls that began after a time. It numbers epochs from 1, as the model does.
func (r *recorder) since(start int) trace {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := slices.DeleteFunc(slices.Clone(r.calls), func(c call) bool { return c.begin < start })
	slices.SortFunc(t, func(a, b call) int { return a.begin - b.begin })
	epochs := []uint64{0}
	for _, c := range t {
		epochs = append(epochs, c.epoch, c.head)
	}
	epochs = slices.Compact(slices.Sorted(slices.Values(epochs)))
	for i := range t {
		for _, epoch := range []*uint64{&t[i].epoch, &t[i].head, &t[i].claim.Epoch} {
			*epoch = uint64(slices.Index(epochs, *epoch))
		}
	}
	return t
}

// recordedNode records the operations of one process's transaction layer.
type recordedNode struct {
	engine.Substrate
	*recorder
	killed func() error
	epoch  atomic.Uint64 // of the process's last executor
	// A commit that is repeated after an error is one call, which began with the first attempt.
	commits sync.Map // the begin by encoded head
}

// The model has one journal and no notion of speed, so the layer sees no ring and no delays.

func (*recordedNode) Ring() *ring.Ring            { return nil }
func (*recordedNode) Slowness() *slowness.Verdict { return nil }
func (*recordedNode) WriteLatency() time.Duration { return 0 }

func (n *recordedNode) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	if n.killed() != nil { // the process reaches neither a store nor the network
		return n.Substrate.DoAll(ctx, ops)
	}
	sent, begin, epoch := slices.Clone(ops), n.now(), n.epoch.Load()
	results := n.Substrate.DoAll(ctx, ops)
	for i := range sent {
		n.record(call{begin: begin, epoch: epoch}, &sent[i], &results[i])
	}
	return results
}

func (n *recordedNode) record(c call, op *kv.Op, r *kv.Result) {
	err, function := r.Err, ""
	if errors.Is(err, kv.ErrPrecondition) || errors.Is(err, kv.ErrRefused) {
		c.refused, err = true, nil
	}
	if op.Change != nil {
		function = strings.TrimPrefix(op.Change.Func, claim.FunctionPrefix)
	}
	isHead := bytes.Equal(op.Key, headKey)
	c.key = slices.Index(keyNames[:], string(op.Key))
	switch {
	case op.Verb == kv.Get && r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound):
		return
	case op.Verb == kv.Get && isHead:
		c.kind, err = headRead, nil
		c.head, _ = parseHead(r.Entry.Value)
	case function == "fence":
		c.kind = fenceWrite
		if r.Err == nil {
			c.head, _ = parseHead(r.Entry.Value)
			n.epoch.Store(c.head)
		}
	case function == "commit":
		first, _ := n.commits.LoadOrStore(string(op.Change.Args[0]), c.begin)
		epoch, changes := parseHead(op.Change.Args[0])
		c.kind, c.epoch, c.begin = commitWrite, epoch, first.(int)
		if !changes && !c.refused {
			c.kind, c.head = headRead, epoch
		}
		if r.Err == nil {
			n.dropUnknown(c)
		}
	case c.key < 0:
		panic("the executor uses the key " + string(op.Key) + ", which the model does not have")
	case op.Verb == kv.Get && op.Need == 1:
		c.kind = keyPeek
		err = errUnconfirmed
		c.value, c.claim = parseResult(r)
	case op.Verb == kv.Get:
		c.kind, err = keyRead, nil
		c.value, c.claim = parseResult(r)
	case function == "key":
		c.kind, c.release, c.refused = keyWrite, len(op.Change.Args) > 2, string(r.Entry.Value) == "lost"
		c.value, c.claim = parseEntry(&kv.Entry{ContentType: string(op.Change.Args[0]), Value: op.Change.Args[1]})
	default:
		c.kind = claimWrite
		c.value, c.claim = parseEntry(&op.Entry)
	}
	if c.refused && claim.MayBypassOwner(op) { // A direct attempt may have preceded the refusal.
		direct := c
		direct.refused = false
		n.add(direct, errUnconfirmed)
	}
	if err == nil || c.kind != headRead {
		n.add(c, err)
	}
}

// dropUnknown removes the earlier attempts of a commit.
func (r *recorder) dropUnknown(commit call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = slices.DeleteFunc(r.calls, func(c call) bool { return c.kind == commitWrite && c.begin == commit.begin })
}

// parseHead returns a stored head's epoch, and whether its last commit changed a key.
func parseHead(data []byte) (epoch uint64, changes bool) {
	d := engine.Decode(data)
	_, epoch, seq, _, lastWrite := d.Uint(), d.Uint(), d.Uint(), d.Uint(), d.Uint()
	return epoch, lastWrite == seq
}

func parseResult(r *kv.Result) (Value, claim.ID) {
	if r.Err != nil {
		return Value{}, claim.ID{}
	}
	return parseEntry(&r.Entry)
}

// newEntry repeats its value in the content type, because a validation reads only that.
func newEntry(n uint8) kv.Entry {
	text := strconv.Itoa(int(n))
	return kv.Entry{Value: []byte(text), ContentType: text}
}

// parseEntry returns a stored entry's value and its claim.
func parseEntry(stored *kv.Entry) (Value, claim.ID) {
	c, claimed := claim.Parse(stored)
	if !claimed {
		c.Entry = *stored
		claim.Unwrap(&c.Entry)
	}
	if c.Entry.Deleted {
		return Value{}, c.ID
	}
	n, _ := strconv.Atoi(cmp.Or(string(c.Entry.Value), c.Entry.ContentType))
	return str(uint8(n)), c.ID
}
