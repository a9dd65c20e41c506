// Package condtxn implements the conditional transactions of POST /v1/txn, for the HTTP API and the
// embedded client. [Parse] compiles the JSON to the arguments of [Program], which runs at the executor,
// and [Answer.JSON] renders the result.
package condtxn

import (
	"iter"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn"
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

	opDeleteRange
	opList
)

func (k kind) isRange() bool { return k == opDeleteRange || k == opList }

var opNames = [...]string{
	opGet: "get", opPut: "put", opDelete: "delete", opAdd: "add", opAppend: "append", opDeleteRange: "delete", opList: "list",
}

// step is a condition or an operation.
type step struct {
	kind        kind
	key         []byte // as the client knows it
	operand     []byte // a value, a decimal integer or the text of a version
	contentType []byte
	ttl         int64 // in milliseconds, or 0
	// selection replaces the fields above if the kind is a range.
	selection *selection
}

func (s *step) encode(e *txn.Encoder) {
	e.Uint(uint64(s.kind))
	if s.kind.isRange() {
		s.selection.encode(e)
		return
	}
	e.Bytes(s.key)
	e.Bytes(s.operand)
	e.Bytes(s.contentType)
	e.Uint(uint64(s.ttl))
}

func decodeStep(d *txn.Decoder) step {
	k := kind(d.Uint())
	if k.isRange() {
		return step{kind: k, selection: decodeSelection(d)}
	}
	return step{kind: k, key: d.Bytes(), operand: d.Bytes(), contentType: d.Bytes(), ttl: int64(d.Uint())}
}

// Request is a validated transaction.
type Request struct {
	// Writes reports whether either branch has a write, and Gets counts the gets of both.
	Writes bool
	Gets   int
	// DB is the database of all keys. The caller may set it before Run.
	DB namespace.ID
	// Ranges describes the operations on ranges. The caller must check that the client may list their keys.
	Ranges []Range
	// NamesDeleted makes [Answer.Writes] include the keys that ranges have deleted. The caller may set it before Run.
	NamesDeleted bool

	sections [sections]txn.Encoder
	steps    int
	maxRead  int
	mayRead  bool // whether results may reveal the sum of an add
}

// Keys returns the key of each condition and operation that has one.
func (r *Request) Keys() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, section := range r.sections {
			for d := txn.Decode(section); d.More(); {
				if s := decodeStep(d); !s.kind.isRange() && !yield(s.key) {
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
	if len(r.Ranges) > 0 {
		options.Bool(r.NamesDeleted)
	}
	args := [][]byte{r.sections[ifSection], r.sections[thenSection], r.sections[elseSection], options}
	if r.DB != 0 {
		// This is a separate argument so that an executor that does not know it refuses the request.
		args = append(args, []byte{byte(r.DB)})
	}
	var groups txn.Groups
	for key := range r.Keys() {
		groups.Add(txn.GroupOf(r.DB, key))
	}
	for i := range r.Ranges {
		groups.Add(txn.GroupOf(r.DB, r.Ranges[i].Prefix))
	}
	data, err := do(txn.Request{Program: Name, Args: args, Keys: r.steps, Group: groups.Common()})
	return Answer{r, data}, err
}
