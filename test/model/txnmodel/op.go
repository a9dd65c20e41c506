package txnmodel

// A Value is the content of a key. The zero Value is an absent key.
type Value struct {
	Type   Type
	N      uint8
	Expiry uint8 // 0 means never
}

// Type is the type of a [Value].
type Type uint8

// The types of values.
const (
	Absent Type = iota
	String
	Tree
	tornTree // a root that disagrees with its pages
)

// at returns what a read at time now sees.
func (v Value) at(now uint8) Value {
	if v.Expiry != 0 && now >= v.Expiry {
		return Value{}
	}
	return v
}

type values [numKeys]Value

func (vs values) at(now uint8) values {
	for k := range vs {
		vs[k] = vs[k].at(now)
	}
	return vs
}

// Keys is a set of keys.
type Keys uint8

// The two keys.
const (
	A Keys = 1 << iota
	B
)

func (ks Keys) has(k int) bool { return ks&(1<<k) != 0 }

// Kind is the kind of an [Op].
type Kind uint8

// Set, Get and Incr are plain operations on one key. The others, except Flush, always go to an executor.
const (
	Set     Kind = iota // stores Value blindly; the zero Value deletes
	Get                 // only reads
	Incr                // adds 1 and keeps the expiry
	Txn                 // stores Value plus the sum of the values read
	Pop                 // deletes the keys that exist, so it may write nothing
	Push                // changes the tree's root, and its pages with diffs
	Rewrite             // changes only the tree's pages, with full images
	Sweep               // frees the tree's pages if its root is gone
	Flush               // makes all keys Removed
)

// rewriteStep is what Rewrite adds to a page. The root counts pushes, which is the remainder.
const rewriteStep = 16

// An Op is a client operation. It returns the values of Reads.
type Op struct {
	Kind          Kind
	Reads, Writes Keys
	Range         Keys // those of Reads that it finds by a scan; if it is Long, it must be Wide
	Value         Value
	Long          bool // it runs in the background
	Wide          bool // and is validated there; not for a client that retries
}

// apply is the sequential specification. It takes the unexpired values, in which a tree has
// the content of its pages, and returns the new values, the result and the keys written.
func (op Op) apply(before values) (after, result values, written Keys) {
	after = before
	var sum uint8
	for k, v := range before {
		if op.Range.has(k) && v.Type == Absent { // A range cannot tell a removed key from one that never existed.
			continue
		}
		if op.Reads.has(k) && op.Kind != Sweep {
			result[k] = v
			sum += v.N
		}
	}
	for k, v := range before {
		switch {
		case !op.Writes.has(k):
			continue
		case op.Kind == Set:
			v = op.Value
		case op.Kind == Flush:
			v = Removed
		case op.Kind == Txn:
			v = op.Value
			v.N += sum
		case op.Kind == Incr && v.Type != Tree:
			v.Type = String
			v.N++
		case op.Kind == Pop && v.Type != Absent:
			v = Value{}
		case op.Kind == Push && v.Type == Tree:
			v.N++
		case op.Kind == Rewrite && v.Type == Tree:
			v.N += rewriteStep
		default:
			continue
		}
		after[k] = v
		written |= 1 << k
	}
	return after, result, written
}

// resolve combines a root with its pages. Other values are returned unchanged.
func resolve(root Value, pages [numPages]page) Value {
	if root.Type != Tree {
		return root
	}
	for _, p := range pages {
		if p.deleted || p.n != pages[0].n || p.n%rewriteStep != root.N {
			return Value{Type: tornTree}
		}
	}
	root.N = pages[0].n
	return root
}
