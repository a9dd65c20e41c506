package command

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func algebraCommands() []Command {
	return []Command{
		define("sunion", -2, allKeys, Read, setAlgebra(union), "Returns the union of sets."),
		define("sinter", -2, allKeys, Read, setAlgebra(intersection), "Returns the intersection of sets."),
		define("sdiff", -2, allKeys, Read, setAlgebra(difference), "Returns the difference of sets."),
		define("sunionstore", -3, allKeys, Modify, storeSetAlgebra(union), "Stores the union of sets."),
		define("sinterstore", -3, allKeys, Modify, storeSetAlgebra(intersection), "Stores the intersection of sets."),
		define("sdiffstore", -3, allKeys, Modify, storeSetAlgebra(difference), "Stores the difference of sets."),
		define("sintercard", -3, countedKeys, Read, sInterCard, "Counts the intersection of sets."),
		define("zunion", -3, countedKeys, Read, sortedAlgebra("zunion", union), "Returns the union of sorted sets."),
		define("zinter", -3, countedKeys, Read, sortedAlgebra("zinter", intersection), "Returns the intersection of sorted sets."),
		define("zdiff", -3, countedKeys, Read, sortedAlgebra("zdiff", difference), "Returns the difference of sorted sets."),
		define("zunionstore", -4, targetAndCounted, Modify, storeSortedAlgebra("zunionstore", union), "Stores the union of sorted sets."),
		define("zinterstore", -4, targetAndCounted, Modify, storeSortedAlgebra("zinterstore", intersection), "Stores the intersection of sorted sets."),
		define("zdiffstore", -4, targetAndCounted, Modify, storeSortedAlgebra("zdiffstore", difference), "Stores the difference of sorted sets."),
		define("zintercard", -3, countedKeys, Read, zInterCard, "Counts the intersection of sorted sets."),
	}
}

type setOperator uint8

const (
	union setOperator = iota
	intersection
	difference
)

// operand is an input of a setOperator. The members of a plain set have the score 1.
type operand struct {
	object
	weight float64
}

func openOperands(ks Keyspace, keys [][]byte, types ...collection.Type) ([]operand, error) {
	var operands []operand
	var members, size int64
	for _, key := range keys {
		o, err := open(ks, key, types...)
		if err != nil {
			return nil, err
		}
		if !o.Paged() { // pages are accounted for as they are read
			members += int64(o.Len())
			size += int64(o.Size())
		}
		if err := reserve(ks, members, size); err != nil {
			return nil, err
		}
		operands = append(operands, operand{o, 1})
	}
	return operands, nil
}

func addScores(a, b float64) float64 { return zeroIfNaN(a + b) }

func zeroIfNaN(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// weigh returns a member's score in the result.
func (o *operand) weigh(e collection.Element) float64 {
	if o.Type() == collection.Set {
		e.Score = 1
	}
	return zeroIfNaN(e.Score * o.weight)
}

// apply returns the resulting members, unsorted. aggregate combines the weighted scores of a member.
func (op setOperator) apply(ks Keyspace, operands []operand, aggregate func(a, b float64) float64) *memberList {
	if op != difference {
		sortBySize(operands)
	}
	members := newMemberList(ks)
	if op != union {
		for e := range op.filter(operands, aggregate) {
			members.add(e)
		}
		return members
	}
	scan(ks, func() {
		for _, o := range operands {
			for e := range o.Range(0, o.Len()) {
				e.Score = o.weigh(e)
				members.merge(e, aggregate)
			}
		}
	})
	members.dropSlots()
	return members
}

// sortBySize puts operands in Redis's order, which affects the rounding of sums.
func sortBySize(operands []operand) {
	slices.SortStableFunc(operands, func(a, b operand) int { return a.Len() - b.Len() })
}

// filter yields an intersection or difference. It reads only the first operand in full, and looks up
// its members in the others. Members from pages are handled in batches that grow to a limit.
func (op setOperator) filter(operands []operand, aggregate func(a, b float64) float64) iter.Seq[collection.Element] {
	const firstBatch, maxBatch, maxBatchBytes = 64, 4096, 1 << 20
	return func(yield func(collection.Element) bool) {
		var batch []collection.Element
		first := &operands[0]
		limit := firstBatch
		size := 0
		for i, e := range first.All() {
			e.Score = first.weigh(e)
			batch = append(batch, e)
			size += len(e.Name)
			if full := first.Paged() && (len(batch) == limit || size > maxBatchBytes); !full && i < first.Len()-1 {
				continue
			}
			for n := 1; n < len(operands) && len(batch) > 0; n++ {
				batch = op.sift(batch, &operands[n], aggregate)
			}
			for _, member := range batch {
				if !yield(member) {
					return
				}
			}
			batch = batch[:0]
			limit = min(2*limit, maxBatch)
			size = 0
		}
	}
}

// sift keeps the members that another operand has for an intersection, or lacks for a difference.
func (op setOperator) sift(members []collection.Element, other *operand, aggregate func(a, b float64) float64) []collection.Element {
	found := make([]bool, len(members))
	for i, e := range other.GetAll(collection.Names(members)) {
		found[i] = true
		members[i].Score = aggregate(members[i].Score, other.weigh(e))
	}
	kept := members[:0]
	for i, e := range members {
		if found[i] == (op == intersection) {
			kept = append(kept, e)
		}
	}
	return kept
}

// countCommon counts the members of an intersection, up to a limit.
func countCommon(operands []operand, limit int64) (count int64) {
	sortBySize(operands)
	for range intersection.filter(operands, addScores) {
		count++
		if count == limit {
			break
		}
	}
	return count
}

func setAlgebra(op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		operands, err := openOperands(ks, args[1:], collection.Set)
		if err != nil {
			return resp.Fail(err)
		}
		members := op.apply(ks, operands, addScores)
		members.sortIntSet()
		return members.reply(nameSet)
	}
}

func storeSetAlgebra(op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		operands, err := openOperands(ks, args[2:], collection.Set)
		if err != nil {
			return resp.Fail(err)
		}
		return op.apply(ks, operands, addScores).store(args[1], collection.Set)
	}
}

// parseCardLimit parses the options of SINTERCARD and ZINTERCARD.
func parseCardLimit(args [][]byte) (limit int64, err error) {
	for ; len(args) > 0 && err == nil; args = args[2:] {
		if len(args) < 2 || !isOption(args[0], "LIMIT") {
			return 0, ErrSyntax
		}
		limit, err = parseAtLeast(args[1], 0, "ERR LIMIT can't be negative")
	}
	return cmp.Or(limit, math.MaxInt64), err
}

func sInterCard(ks Keyspace, args [][]byte) resp.Value {
	n, err := parseAtLeast(args[1], 1, errNumKeys)
	if err != nil {
		return resp.Fail(err)
	}
	if n > int64(len(args)-2) {
		return resp.Fail(resp.Error("ERR Number of keys can't be greater than number of args"))
	}
	limit, err := parseCardLimit(args[2+n:])
	if err != nil {
		return resp.Fail(err)
	}
	operands, err := openOperands(ks, args[2:2+n], collection.Set)
	if err != nil {
		return resp.Fail(err)
	}
	return resp.Int(countCommon(operands, limit))
}

func zInterCard(ks Keyspace, args [][]byte) resp.Value {
	operands, options, err := openCounted(ks, "zintercard", args[1:])
	if err != nil {
		return resp.Fail(err)
	}
	limit, err := parseCardLimit(options)
	if err != nil {
		return resp.Fail(err)
	}
	return resp.Int(countCommon(operands, limit))
}

// openCounted opens the sets and sorted sets in "numkeys key...", and returns the arguments after them.
func openCounted(ks Keyspace, command string, args [][]byte) (operands []operand, options [][]byte, err error) {
	n, err := ParseInt(args[0])
	switch {
	case err != nil:
		return nil, nil, err
	case n < 1:
		return nil, nil, resp.Error("ERR at least 1 input key is needed for '" + command + "' command")
	case n >= int64(len(args)):
		return nil, nil, ErrSyntax
	}
	operands, err = openOperands(ks, args[1:1+n], collection.SortedSet, collection.Set)
	return operands, args[1+n:], err
}

// aggregates keep the first of two equal scores, whereas min and max would tell 0 from -0.
var aggregates = map[string]func(a, b float64) float64{
	"SUM": addScores,
	"MIN": func(a, b float64) float64 { return slices.MinFunc([]float64{a, b}, cmp.Compare) },
	"MAX": func(a, b float64) float64 { return slices.MaxFunc([]float64{a, b}, cmp.Compare) },
}

// applySorted runs a command in the ZUNION family. args starts with numkeys.
func (op setOperator) applySorted(ks Keyspace, command string, args [][]byte, store bool) (members *memberList, withScores bool, err error) {
	operands, args, err := openCounted(ks, command, args)
	if err != nil {
		return nil, false, err
	}
	aggregate := addScores
	for ; len(args) > 0; args = args[1:] {
		switch {
		case op != difference && len(args) > len(operands) && isOption(args[0], "WEIGHTS"):
			for i := range operands {
				args = args[1:]
				if operands[i].weight, err = parseScore(args[0]); err != nil {
					return nil, false, resp.Error("ERR weight value is not a float")
				}
			}
		case op != difference && len(args) > 1 && isOption(args[0], "AGGREGATE"):
			args = args[1:]
			aggregate = aggregates[strings.ToUpper(string(args[0]))]
			if aggregate == nil {
				return nil, false, ErrSyntax
			}
		case !store && isOption(args[0], "WITHSCORES"):
			withScores = true
		default:
			return nil, false, ErrSyntax
		}
	}
	members = op.apply(ks, operands, aggregate)
	members.sort()
	return members, withScores, nil
}

func sortedAlgebra(command string, op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		members, withScores, err := op.applySorted(ks, command, args[1:], false)
		if err != nil {
			return resp.Fail(err)
		}
		return members.reply(scoredForm(withScores))
	}
}

func storeSortedAlgebra(command string, op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		members, _, err := op.applySorted(ks, command, args[2:], true)
		if err != nil {
			return resp.Fail(err)
		}
		return members.store(args[1], collection.SortedSet)
	}
}
