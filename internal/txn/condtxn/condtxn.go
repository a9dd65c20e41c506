// Package condtxn implements the conditional transactions of POST /v1/txn, for the HTTP API and the
// embedded client. [Parse] compiles the JSON to the arguments of [Program], which runs at the executor,
// and [Answer.JSON] renders the result.
package condtxn

import (
	"encoding/base64"
	"iter"
	"net/http"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

// Name is the name under which Program must be registered.
const Name = "conditional"

// The sections of a request, which are also the first arguments of Program.
const (
	ifSection = iota
	thenSection
	elseSection
	sections
)

var sectionNames = [sections]string{"if", "then", "else"}

// kind is what a step does. Its values are part of the peer protocol.
type kind byte

const (
	opGet kind = iota + 1
	opPut
	opDelete
	opAdd
	opAppend

	ifExists
	ifAbsent
	ifETag
	ifNotETag
	ifValue
	ifNotValue
	ifAtLeast
	ifAtMost
)

var opNames = [...]string{opGet: "get", opPut: "put", opDelete: "delete", opAdd: "add", opAppend: "append"}

// step is a condition or an operation.
type step struct {
	kind        kind
	key         []byte // as the client knows it
	operand     []byte // a value, a decimal integer or the text of a version
	contentType []byte
	ttl         int64 // in milliseconds, or 0
}

func (s *step) encode(e *txn.Encoder) {
	e.Uint(uint64(s.kind))
	e.Bytes(s.key)
	e.Bytes(s.operand)
	e.Bytes(s.contentType)
	e.Uint(uint64(s.ttl))
}

func decodeStep(d *txn.Decoder) step {
	return step{kind: kind(d.Uint()), key: d.Bytes(), operand: d.Bytes(), contentType: d.Bytes(), ttl: int64(d.Uint())}
}

// Request is a validated transaction.
type Request struct {
	// Writes reports whether either branch has a write, and Gets counts the gets of both.
	Writes bool
	Gets   int
	// DB is the database of all keys. The caller may set it before Run.
	DB namespace.ID

	sections [sections]txn.Encoder
	steps    int
	maxRead  int
	mayRead  bool // whether results may reveal the sum of an add
}

// Keys returns the key of each condition and operation.
func (r *Request) Keys() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, section := range r.sections {
			for d := txn.Decode(section); d.More(); {
				if !yield(decodeStep(d).key) {
					return
				}
			}
		}
	}
}

// Run runs the transaction with do, which is [txn.Layer.Do] with a deadline.
func (r *Request) Run(do func(txn.Request) ([]byte, error)) (Answer, error) {
	var options txn.Encoder
	options.Int(r.maxRead)
	args := [][]byte{r.sections[ifSection], r.sections[thenSection], r.sections[elseSection], options}
	if r.DB != 0 {
		// This is a separate argument so that an executor that does not know it refuses the request.
		args = append(args, []byte{byte(r.DB)})
	}
	var groups txn.Groups
	for key := range r.Keys() {
		groups.Add(txn.GroupOf(r.DB, key))
	}
	data, err := do(txn.Request{Program: Name, Args: args, Keys: r.steps, Group: groups.Common()})
	return Answer{r, data}, err
}

// Answer is the outcome of a transaction that has committed.
type Answer struct {
	request *Request
	data    []byte // whether the conditions held, then an entry for each operation
}

// Size returns about how many bytes of values were read.
func (a Answer) Size() int { return len(a.data) }

// JSON returns the answer in the form of a client.TxnResult.
func (a Answer) JSON() ([]byte, error) {
	results := txn.Decode(a.data)
	succeeded, branch := results.Bool(), a.request.sections[elseSection]
	if succeeded {
		branch = a.request.sections[thenSection]
	}
	out := make([]byte, 0, 64+len(a.data)+128*min(a.request.steps, len(branch)/5))
	out = append(strconv.AppendBool(append(out, `{"succeeded":`...), succeeded), `,"results":[`...)
	for ops, first := txn.Decode(branch), true; ops.More(); first = false {
		if !first {
			out = append(out, ',')
		}
		op, replaced := decodeStep(ops), kv.Result{}
		results.Replaced(&replaced)
		e := results.Entry()
		var err error
		if out, err = a.appendResult(out, &op, replaced.Existed, &e); err != nil {
			return nil, err
		}
	}
	return append(out, "]}\n"...), results.Err()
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

// appendMember appends data under name if it is text, and otherwise under name_b64.
func appendMember(out []byte, name string, data []byte) []byte {
	out = append(append(out, `,"`...), name...)
	if jsonvalue.IsText(data) {
		return jsonvalue.AppendText(append(out, `":`...), data)
	}
	return append(base64.StdEncoding.AppendEncode(append(out, `_b64":"`...), data), '"')
}
