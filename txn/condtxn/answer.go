package condtxn

import (
	"iter"
	"net/http"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/entryjson"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// Answer is the outcome of a transaction that has committed.
type Answer struct {
	request *Request
	data    []byte // whether the conditions held, then the result of each operation
}

// Size returns about how many bytes of values were read.
func (a Answer) Size() int { return len(a.data) }

// result is an operation of the branch that ran, and what it has returned.
type result struct {
	step
	// replaced and entry are set for an operation on one key, and found for one on a range.
	replaced kv.Result
	entry    kv.Entry
	found    rangeResult
}

// results returns the branch that ran, and its results. Each is valid until the next. d reports a malformed answer.
func (a Answer) results() (branch int, all iter.Seq[*result], d *txn.Decoder) {
	d = txn.Decode(a.data)
	branch = elseSection
	if d.Bool() {
		branch = thenSection
	}
	all = func(yield func(*result) bool) {
		var r result
		for steps := txn.Decode(a.request.sections[branch]); steps.More(); {
			r = result{step: decodeStep(steps)}
			if r.kind.isRange() {
				r.found = decodeRangeResult(d)
			} else {
				d.Replaced(&r.replaced)
				r.entry = d.Entry()
			}
			if !yield(&r) {
				return
			}
		}
	}
	return branch, all, d
}

// Deleted returns how many keys each of [Request.Ranges] has deleted, by its index. It omits those that have not run.
func (a Answer) Deleted() map[int]int {
	branch, results, _ := a.results()
	counts := map[int]int{}
	next := 0
	for r := range results {
		if !r.kind.isRange() {
			continue
		}
		for a.request.Ranges[next].section != branch {
			next++
		}
		if r.kind == opDeleteRange {
			counts[next] = r.found.count
		}
		next++
	}
	return counts
}

// JSON returns the answer in the form of a client.TxnResult.
func (a Answer) JSON() ([]byte, error) {
	branch, results, d := a.results()
	out := make([]byte, 0, 64+len(a.data)+128*min(a.request.steps, len(a.request.sections[branch])/5))
	out = append(out, `{"succeeded":`...)
	out = strconv.AppendBool(out, branch == thenSection)
	out = append(out, `,"results":[`...)
	first := len(out)
	for r := range results {
		if len(out) > first {
			out = append(out, ',')
		}
		if r.kind.isRange() {
			out = appendRangeResult(out, r)
			continue
		}
		var err error
		out, err = a.appendResult(out, &r.step, r.replaced.Existed, &r.entry)
		if err != nil {
			return nil, err
		}
	}
	return append(out, "]}\n"...), d.Err()
}

func appendRangeResult(out []byte, r *result) []byte {
	if r.kind == opDeleteRange {
		out = append(out, `{"op":"delete","status":200,"count":`...)
		out = strconv.AppendInt(out, int64(r.found.count), 10)
		return append(out, '}')
	}
	out = append(out, `{"op":"list","status":200,"keys":[`...)
	for i := range r.found.keys {
		if i > 0 {
			out = append(out, ',')
		}
		k := &r.found.keys[i]
		out = entryjson.AppendListed(out, &k.Entry, k.Size, r.selection.values)
	}
	out = append(out, `],"complete":`...)
	out = strconv.AppendBool(out, !r.found.hasMore)
	return append(out, '}')
}

func (a Answer) appendResult(out []byte, op *step, existed bool, e *kv.Entry) ([]byte, error) {
	status := http.StatusNoContent
	switch {
	case op.kind == opGet && !existed:
		status = http.StatusNotFound
	case op.kind == opGet, op.kind == opAdd && a.request.mayRead:
		status = http.StatusOK
	case op.kind == opPut && !existed:
		status = http.StatusCreated
	}
	out = append(append(append(out, `{"op":"`...), opNames[op.kind]...), '"')
	out = strconv.AppendInt(append(appendMember(out, "key", op.key), `,"status":`...), int64(status), 10)
	if status == http.StatusNotFound {
		return append(out, `,"error":"key not found"}`...), nil
	}
	if op.kind != opDelete {
		out = append(e.Version.AppendText(append(out, `,"etag":"\"`...)), `\""`...)
	}
	if status == http.StatusOK {
		typeName, err := jsonvalue.Render(e)
		if err != nil {
			return nil, err
		}
		out = appendMember(out, "value", e.Value)
		if typeName != "" {
			out = appendMember(out, "type", []byte(typeName))
		}
	}
	return append(out, '}'), nil
}

// appendMember appends a comma, and data as the member name or name_b64.
func appendMember(out []byte, name string, data []byte) []byte {
	return entryjson.AppendMember(append(out, ','), name, data)
}
