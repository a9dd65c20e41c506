package command

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/resp"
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
		members, size = members+int64(o.Len()), size+int64(len(o.Bytes()))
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

// apply returns the resulting members, unsorted. aggregate combines the weighted scores of a member.
func (op setOperator) apply(operands []operand, aggregate func(a, b float64) float64) []collection.Element {
	if op != difference { // Redis's order, which affects the rounding of sums
		slices.SortStableFunc(operands, func(a, b operand) int { return a.Len() - b.Len() })
	}
	var members []collection.Element
	var seen []int // for each member, the number of operands that have it
	indexes := map[string]int{}
	for n, o := range operands {
		for _, e := range o.All() {
			if o.Type() == collection.Set {
				e.Score = 1
			}
			e.Score = zeroIfNaN(e.Score * o.weight)
			if i, found := indexes[string(e.Name)]; found {
				members[i].Score = aggregate(members[i].Score, e.Score)
				seen[i]++
			} else if n == 0 || op == union {
				indexes[string(e.Name)] = len(members)
				members, seen = append(members, e), append(seen, 1)
			}
		}
	}
	kept := members[:0]
	for i, e := range members {
		if op == union || op == intersection && seen[i] == len(operands) || op == difference && seen[i] == 1 {
			kept = append(kept, e)
		}
	}
	return kept
}

func setAlgebra(op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		operands, err := openOperands(ks, args[1:], collection.Set)
		if err != nil {
			return resp.Fail(err)
		}
		members := op.apply(operands, addScores)
		if len(members) <= maxIntSet && !slices.ContainsFunc(members, notInteger) {
			slices.SortFunc(members, compareIntegers)
		}
		return resp.Set(project(members, nameReply)...)
	}
}

func storeSetAlgebra(op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		operands, err := openOperands(ks, args[2:], collection.Set)
		if err != nil {
			return resp.Fail(err)
		}
		return overwrite(ks, args[1], collection.Set, op.apply(operands, addScores))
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
	return resp.Int(atMost(limit, len(intersection.apply(operands, addScores))))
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
	return resp.Int(atMost(limit, len(intersection.apply(operands, addScores))))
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
func (op setOperator) applySorted(ks Keyspace, command string, args [][]byte, store bool) (members []collection.Element, withScores bool, err error) {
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
			if aggregate = aggregates[strings.ToUpper(string(args[0]))]; aggregate == nil {
				return nil, false, ErrSyntax
			}
		case !store && isOption(args[0], "WITHSCORES"):
			withScores = true
		default:
			return nil, false, ErrSyntax
		}
	}
	members = op.apply(operands, aggregate)
	slices.SortFunc(members, collection.Compare)
	return members, withScores, nil
}

func sortedAlgebra(command string, op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		members, withScores, err := op.applySorted(ks, command, args[1:], false)
		if err != nil {
			return resp.Fail(err)
		}
		return membersReply(members, withScores)
	}
}

func storeSortedAlgebra(command string, op setOperator) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		members, _, err := op.applySorted(ks, command, args[2:], true)
		if err != nil {
			return resp.Fail(err)
		}
		return overwrite(ks, args[1], collection.SortedSet, members)
	}
}
