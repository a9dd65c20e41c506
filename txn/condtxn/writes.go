package condtxn

import "github.com/thunderdb/thunderdb/kv"

// Writes returns the writes of the branch that ran as operations without values, and what each has replaced.
// Their TTLs count from now, in Unix milliseconds.
func (a Answer) Writes(now int64) (ops []kv.Op, replaced []kv.Result) {
	db := a.request.DB
	_, results, _ := a.results()
	for r := range results {
		op := kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: db.Key(r.key)}, Change: &kv.Change{Func: opNames[r.kind]}}
		if r.ttl != 0 {
			op.Expires = now + r.ttl
		}
		switch r.kind {
		case opGet, opList:
			continue
		case opDeleteRange:
			for i := range r.found.keys {
				ops = append(ops, kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: db.Key(r.found.keys[i].Key)}})
				replaced = append(replaced, kv.Result{Existed: true})
			}
			continue
		case opPut:
			op.Verb = kv.Put
		case opDelete:
			op.Verb = kv.Delete
		default:
		}
		ops = append(ops, op)
		replaced = append(replaced, r.replaced)
	}
	return ops, replaced
}
