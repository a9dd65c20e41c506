package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/errclass"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// batchReads is how many values a batch reads at a time, so that one that
// reads many large ones does not take the memory of all. What it writes is in
// memory already, and bounded by the limit of its body.
const batchReads = 128

// batch serves POST /v1/batch.
func (s *Server) batch(w http.ResponseWriter, r *http.Request) error {
	var b body
	defer s.release(&b)
	need, err := requestNeeds(r)
	var ops []kv.Op
	if err == nil {
		ops, err = s.readBatch(r, &b, grantOf(w))
	}
	if err != nil {
		return badRequest(err)
	}
	need.set(ops)
	w.Header()["Content-Type"] = valueJSON
	out := bufio.NewWriterSize(w, 32<<10)
	separator := "["
	whole := s.deadline(r)
	defer whole.End()
	b.room.Conn = httpconn.Of(r)
	taken := b.room.Taken()
	pace := s.newBatchPace()
	for reads := whole.Next(); len(ops) > 0; reads = reads.Next() {
		part := ops[:batchPart(ops, pace.reads)]
		ops = ops[len(part):]
		ctx := reads
		if slices.ContainsFunc(part, func(op kv.Op) bool { return op.Verb.IsWrite() }) {
			ctx = whole // nothing is written once the client may have given up
		}
		replies := s.doPart(ctx, &b.room, taken, part, ctx == reads)
		reads.End()
		pace.adapt(replies)
		for i := range replies {
			_, _ = out.WriteString(separator) // Flush returns the first error
			_, _ = out.Write(s.batchResult(ctx, &part[i], &replies[i]))
			replies[i] = node.Reply{} // its memory can be used again while the client reads
			separator = ","
		}
	}
	if separator == "[" {
		_, _ = out.WriteString(separator)
	}
	_, _ = out.WriteString("]\n")
	return out.Flush()
}

// readBatch returns the operations of a batch, read into b, having checked
// them all, and that the client may perform them.
func (s *Server) readBatch(r *http.Request, b *body, by *auth.Grant) ([]kv.Op, error) {
	if err := s.readBody(r, b, "batch", s.limits.BatchBytes); err != nil {
		return nil, err
	}
	text, err := jsonText(b.bytes)
	if err != nil {
		return nil, err
	}
	elements := json.NewDecoder(bytes.NewReader(text))
	elements.DisallowUnknownFields() // or an expiry could get lost
	if begin, err := elements.Token(); err != nil || begin != json.Delim('[') {
		return nil, errors.New("want a JSON array of operations")
	}
	var ops []kv.Op
	for i := 0; elements.More(); i++ {
		if i == s.limits.BatchOps {
			return nil, tooMany("the batch has more operations than the limit of %d", s.limits.BatchOps)
		}
		var element batchOp
		err := plainType(elements.Decode(&element))
		if err == nil {
			ops = append(ops, kv.Op{})
			err = s.readBatchOp(&ops[i], &element)
		}
		if err == nil {
			err = by.CheckOp(&ops[i])
		}
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return ops, endOfJSON(elements, json.Delim(']'))
}

// plainType returns err without the names of Go's types, where it is about those: an
// operation is an object of strings.
func plainType(err error) error {
	wrong := (*json.UnmarshalTypeError)(nil)
	switch {
	case !errors.As(err, &wrong):
		return err
	case wrong.Field == "":
		return fmt.Errorf("want a JSON object, not a %s", wrong.Value)
	}
	name := wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:]
	return fmt.Errorf("%s: want a JSON string, not a %s", name, wrong.Value)
}

// endOfJSON returns an error unless what is left to decode is end, alone.
func endOfJSON(d *json.Decoder, end json.Delim) error {
	if token, err := d.Token(); err != nil || token != end {
		return fmt.Errorf("the JSON does not end with %s", end)
	}
	if _, err := d.Token(); err != io.EOF {
		return fmt.Errorf("unexpected data after the JSON value")
	}
	return nil
}

// batchOp is an element of a batch. An empty ttl is none that a client may mean.
type batchOp struct {
	client.BatchOp
	TTL *string `json:"ttl"`
}

// readBatchOp sets op to what an element says.
func (s *Server) readBatchOp(op *kv.Op, e *batchOp) (err error) {
	for _, verb := range []kv.Verb{kv.Get, kv.Put, kv.Delete} {
		if e.Op == verb.String() {
			op.Verb = verb
		}
	}
	if op.Verb == 0 {
		return fmt.Errorf("op %q: want get, put or delete", e.Op)
	}
	if op.Key, err = either("key", e.Key, e.KeyB64); err != nil {
		return err
	}
	if err := s.limits.checkKey(op.Key); err != nil || op.Verb != kv.Put {
		return err
	}
	if op.Value, err = either("value", e.Value, e.ValueB64); err != nil {
		return err
	}
	if len(op.Value) > s.limits.Value {
		return tooLarge("value", int64(len(op.Value)), s.limits.Value)
	}
	if op.ContentType = e.ContentType; op.ContentType == "" {
		op.ContentType = typeOf(e.ValueB64)
	}
	if e.TTL != nil {
		if op.Expires, err = s.expiryOf(*e.TTL); err != nil {
			return err
		}
	}
	return checkContentType(op.ContentType)
}

// either returns what stands in one of the two members for text and bytes.
func either(name string, text *string, b64 []byte) ([]byte, error) {
	switch {
	case text != nil && b64 != nil:
		return nil, fmt.Errorf("%s and %s_b64 are both given", name, name)
	case text != nil:
		return []byte(*text), nil
	case b64 != nil:
		return b64, nil
	}
	return nil, fmt.Errorf("neither %s nor %s_b64 is given", name, name)
}

// typeOf returns the media type of a value that came without one, in JSON:
// as bytes where b64 is not nil, else as text.
func typeOf(b64 []byte) string {
	if b64 != nil {
		return typeBinary
	}
	return typeText
}

// batchResult returns the element of the answer for op, which ctx was for.
func (s *Server) batchResult(ctx context.Context, op *kv.Op, reply *node.Reply) []byte {
	result := client.BatchResult{Op: op.Verb.String()}
	result.Key, result.KeyB64 = textOrBytesPtr(op.Key)
	e := &reply.Entry
	if reply.Err == nil && op.Verb == kv.Get {
		result.Type, reply.Err = jsonvalue.Render(e)
	}
	switch {
	case reply.Err != nil:
		failed := failureOf(op, reply, until(ctx))
		code, _ := errclass.Of(failed.err, false)
		result.Status = code.Status
		result.Error, result.Until = failed.describe()
	case op.Verb == kv.Get:
		result.Status, result.ETag = http.StatusOK, etag(e.Version)
		result.Value, result.ValueB64 = textOrBytesPtr(e.Value)
	case op.Verb == kv.Put:
		result.Status, result.ETag = http.StatusCreated, etag(e.Version)
		if reply.Existed {
			result.Status = http.StatusNoContent
		}
	default:
		result.Status = http.StatusNoContent
	}
	doc, err := marshal(result)
	if err != nil {
		s.logger.Error("batch result could not be encoded", "error", err)
	}
	return bytes.TrimSuffix(doc, []byte("\n"))
}

// batchPace is how many values a batch reads at once. How large they are shows only when
// they are there: it begins with as many as may be large, and goes on with more while
// they are small.
type batchPace struct {
	reads int
	most  int // however small they are
	share int // bytes that they should take together
}

func (s *Server) newBatchPace() batchPace {
	size := int(s.memory.Size())
	p := batchPace{share: size / 8, most: min(batchReads, max(1, size/2/s.limits.Value))}
	p.reads = min(p.most, max(1, p.share/s.limits.Value))
	return p
}

// adapt learns from what was read last.
func (p *batchPace) adapt(replies []node.Reply) {
	_, largest := valuesOf(replies)
	p.reads = min(p.most, 4*p.reads, max(1, p.share/max(1, largest)))
}

// valuesOf returns how many bytes the values have that were read, and the largest.
func valuesOf(replies []node.Reply) (all, largest int) {
	for i := range replies {
		n := len(replies[i].Entry.Value)
		all, largest = all+n, max(largest, n)
	}
	return all, largest
}

// batchPart returns how many of ops are done at once, of which so many may be reads.
func batchPart(ops []kv.Op, most int) int {
	reads := 0
	for i := range ops {
		if ops[i].Verb != kv.Get {
			continue
		}
		if reads++; reads == most {
			return i + 1
		}
	}
	return len(ops)
}

// doPart performs a part of a batch, and takes room for its answers, beside the body that r
// has taken so many bytes for. Where there is none, they are let go and, if the part only
// reads, read again later; else what was read fails.
func (s *Server) doPart(ctx context.Context, r *room, body int, part []kv.Op, reads bool) []node.Reply {
	s.memory.Give(r, r.Taken()-body)
	for i := range part {
		txn.Of(s.node).Inline(&part[i])
	}
	replies := s.doAll(ctx, namespace.ID(0).Ops(part))
	size := batchSize(replies)
	if size <= clientmem.Small || s.memory.TryTake(r, size) {
		return replies
	}
	if reads {
		clear(replies)
		if s.await(ctx, r, size) == nil {
			replies = s.doAll(ctx, namespace.ID(0).Ops(part))
			if more := batchSize(replies) - size; more <= 0 || s.memory.TryTake(r, more) {
				return replies
			}
		}
	}
	for i := range replies {
		if part[i].Verb == kv.Get {
			replies[i] = node.Reply{Result: kv.Result{Err: errMemory}}
		}
	}
	return replies
}

// batchSize returns how much memory answers take: all values, and one as JSON.
func batchSize(replies []node.Reply) int {
	all, largest := valuesOf(replies)
	for i := range replies {
		largest = max(largest, servedSize(&replies[i].Entry))
	}
	return all + 3*largest
}

// doAll performs ops once their answers may be read.
func (s *Server) doAll(ctx context.Context, ops []kv.Op) []node.Reply {
	reads := 0
	for i := range ops {
		if ops[i].Verb == kv.Get {
			reads++
		}
	}
	taken, err := s.reading.begin(ctx, reads)
	if err != nil {
		replies := make([]node.Reply, len(ops))
		for i := range replies {
			replies[i].Err = err
		}
		return replies
	}
	defer s.reading.end(taken)
	replies := s.node.DoAll(ctx, ops)
	for i := range replies {
		txn.Inlined(&ops[i], &replies[i].Result)
	}
	_, largest := valuesOf(replies)
	s.memory.Largest.Saw(largest)
	return replies
}
