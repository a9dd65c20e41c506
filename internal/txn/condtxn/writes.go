package condtxn

import (
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

// Writes returns the writes of the branch that ran as operations without values, and what each has replaced.
// Their TTLs count from now, in Unix milliseconds.
func (a Answer) Writes(now int64) (ops []kv.Op, results []kv.Result) {
	answer, branch := txn.Decode(a.data), a.request.sections[elseSection]
	if answer.Bool() {
		branch = a.request.sections[thenSection]
	}
	for steps := txn.Decode(branch); steps.More(); {
		s, r := decodeStep(steps), kv.Result{}
		answer.Replaced(&r)
		answer.Entry()
		op := kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: a.request.DB.Key(s.key)}, Change: &kv.Change{Func: opNames[s.kind]}}
		if s.ttl != 0 {
			op.Expires = now + s.ttl
		}
		switch s.kind {
		case opGet:
			continue
		case opPut:
			op.Verb = kv.Put
		case opDelete:
			op.Verb = kv.Delete
		default:
		}
		ops, results = append(ops, op), append(results, r)
	}
	return ops, results
}
