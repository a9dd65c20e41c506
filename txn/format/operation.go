package format

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// OperationsProgram takes a key, and its operations one after another. It answers with a flag that says whether
// the key stays with the executor, a receipt, and the result of each operation.

// InlineFunction is the function of a Get that wants a large collection in inline form.
const InlineFunction = claim.FunctionPrefix + "inline"

// computedType is the content type that stands for kv.Result.Computed between nodes.
const computedType = "\x00a"

// Op appends an operation without its key.
func (e *Encoder) Op(op *kv.Op) {
	e.Uint(uint64(op.Verb))
	e.Entry(&op.Entry)
	e.Condition(op.If)
	e.Bool(op.Change != nil)
	if op.Change != nil {
		e.Text(op.Change.Func)
		e.List(op.Change.Args)
	}
}

// Op reads an operation without its key.
func (d *Decoder) Op() kv.Op {
	op := kv.Op{Verb: kv.Verb(d.Uint()), Entry: d.Entry(), If: d.Condition()}
	if d.Bool() {
		op.Change = &kv.Change{Func: d.Text(), Args: d.List()}
	}
	return op
}

// Receipt appends a receipt.
func (e *Encoder) Receipt(r *kv.Receipt) {
	e.Int(r.N)
	e.Int(r.Need)
	e.Int(r.Answered)
	e.Int(r.Durable)
	e.Uint(r.Ring)
}

// Receipt reads a receipt.
func (d *Decoder) Receipt() kv.Receipt {
	return kv.Receipt{N: d.Int(), Need: d.Int(), Answered: d.Int(), Durable: d.Int(), Ring: d.Uint()}
}

// ReplaceReceipt returns an answer of OperationsProgram with another receipt. It may modify the answer.
func ReplaceReceipt(answer []byte, r *kv.Receipt) []byte {
	d := Decode(answer[1:])
	d.Receipt()
	var next Encoder
	next.Receipt(r)
	return slices.Replace(answer, 1, len(answer)-d.Len(), next...)
}

// Replaced appends a result's Existed and Expired.
func (e *Encoder) Replaced(r *kv.Result) {
	if r.Expired == 0 {
		e.Bool(r.Existed)
	} else {
		e.Uint(uint64(r.Expired))
	}
}

// Replaced reads a result's Existed and Expired.
func (d *Decoder) Replaced(r *kv.Result) {
	n := int64(d.Uint())
	r.Existed = n == 1
	if n > 1 {
		r.Expired = n
	}
}

// OpResult appends the result of an operation, without its key and its receipt.
func (e *Encoder) OpResult(r *kv.Result) {
	e.opResultHeader(r)
	e.Bytes(r.Entry.Value)
}

// OpResult is like [Encoder.OpResult], but refers to a large value.
func (r *Rope) OpResult(result *kv.Result) {
	r.opResultHeader(result)
	r.Value(result.Entry.Value)
}

// opResultHeader appends what precedes a result's value.
func (e *Encoder) opResultHeader(r *kv.Result) {
	status, text := EncodeError(r.Err)
	e.Uint(uint64(status))
	e.Bytes(text)
	e.Replaced(r)
	entry := r.Entry
	if r.Computed {
		entry.ContentType = computedType
	}
	e.entryHeader(&entry)
}

// OpResult reads the result of an operation, and gives it the part of the commit's receipt that applies to it.
func (d *Decoder) OpResult(op *kv.Op, receipt kv.Receipt) kv.Result {
	r := kv.Result{Err: DecodeError(Status(d.Uint()), d.Bytes()), Receipt: receipt}
	d.Replaced(&r)
	r.Entry = d.Entry()
	if err := d.Err(); err != nil {
		return kv.Result{Err: Uncertain(err)}
	}
	if r.Entry.ContentType == computedType {
		r.Computed = true
		r.Entry.ContentType = ""
	}
	if !r.Entry.Version.IsZero() {
		r.Entry.Key = op.Key
	}
	switch {
	case !op.Verb.IsWrite():
		r.Receipt.Durable = 0
	case r.Err != nil:
		r.Receipt.Answered = 0
		r.Receipt.Durable = 0
	}
	return r
}
