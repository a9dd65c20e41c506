package nodetest

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"

	api "github.com/thunderdb/thunderdb/client"
)

// rangeLoad lists and replaces a tree of keys in transactions, beside plain reads and writes of those keys. The history of
// the whole tree must be linearizable.
type rangeLoad struct {
	*httpLoad
	// names has the keys of a tree after its prefix, in order. They belong to different journals.
	names [treeKeys]string
}

const (
	treeKeys = 3
	// A tree is abandoned after treeOperations, which keeps its history short.
	treeOperations = 24
)

// treeState has the value of each key, or "" if that is missing.
type treeState [treeKeys]string

type treeAction int

const (
	getKey      treeAction = iota
	setKey                 // a put, or a delete if the value is ""
	listTree               // all keys
	listLastKey            // in reverse, with a limit of 1
	replaceTree            // deletes the range, puts one key, and lists the range
)

type treeInput struct {
	do    treeAction
	key   int
	value string
}

type treeOutput struct {
	seen    treeState
	deleted int
}

// apply is the sequential specification.
func (in treeInput) apply(tree treeState) (treeState, treeOutput) {
	var out treeOutput
	switch in.do {
	case getKey:
		out.seen[in.key] = tree[in.key]
	case setKey:
		tree[in.key] = in.value
	case listTree:
		out.seen = tree
	case listLastKey:
		for key, value := range tree {
			if value != "" {
				out.seen = treeState{}
				out.seen[key] = value
			}
		}
	case replaceTree:
		for _, value := range tree {
			if value != "" {
				out.deleted++
			}
		}
		tree = treeState{}
		tree[in.key] = in.value
		out.seen = tree
	}
	return tree, out
}

// treeOperation is an operation on the tree with a prefix. Its output is nil if the outcome is unknown.
type treeOperation struct {
	prefix string
	treeInput
}

var trees = porcupine.Model{
	Init: func() any { return treeState{} },
	Step: func(state, in, out any) (bool, any) {
		next, want := in.(treeOperation).apply(state.(treeState))
		return out == nil || out == want, next
	},
}

func (s *search) startRanges() workload {
	l := &rangeLoad{httpLoad: &httpLoad{search: s, transport: &http.Transport{DialContext: s.dialHTTP}}}
	l.names = [treeKeys]string{"a", "b" + s.hashTags[0], "c" + s.hashTags[1]}
	cs := s.newClients(nil, s.plan.pace/2)
	for id := range 4 {
		cs.repeat(id, func(dice *rand.Rand, through string) { l.step(id, dice, through) })
	}
	return workload{clients: cs, verify: l.verify, verifyRemains: func() {}, check: l.check}
}

func (l *rangeLoad) step(id int, dice *rand.Rand, through string) {
	l.mu.Lock()
	l.operations++
	number := l.operations
	l.mu.Unlock()
	op := treeOperation{prefix: fmt.Sprintf("tree/%d/", number/treeOperations)}
	op.do = oneOf(dice, getKey, setKey, setKey, setKey, listTree, listLastKey, replaceTree, replaceTree)
	op.key = dice.IntN(treeKeys)
	isDelete := op.do == setKey && dice.IntN(3) == 0
	if !isDelete {
		op.value = fmt.Sprint(number)
	}
	_ = l.run(id, l.client(through, oneOf(dice, append(l.Live(), through)...)), op) // Faults make some fail.
}

// run adds an operation to the history, unless it has certainly had no effect.
func (l *rangeLoad) run(id int, client *api.Client, op treeOperation) error {
	began := l.history.begin()
	out, err := l.send(client, op)
	l.event("range client %d: %+v: %+v, %v", id, op, out, err)
	l.expectOutcome("an operation on a tree", err)
	recorded := porcupine.Operation{ClientId: id, Input: op, Call: began, Output: out, Return: l.history.begin()}
	if errors.Is(err, api.ErrUnclear) {
		recorded.Output = nil
		recorded.Return = math.MaxInt64
	} else if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.ops = append(l.history.ops, recorded)
	return err
}

func (l *rangeLoad) send(client *api.Client, op treeOperation) (out treeOutput, err error) {
	ctx := l.t.Context()
	key := op.prefix + l.names[op.key]
	list := api.TxnList(api.KeyRange{Prefix: op.prefix}, 0)
	var before []api.TxnOp
	switch op.do {
	case getKey:
		item, err := client.Get(ctx, key)
		if err == nil {
			out.seen[op.key] = string(item.Value)
		} else if !errors.Is(err, api.ErrNotFound) {
			return out, err
		}
		return out, nil
	case setKey:
		if op.value == "" {
			return out, client.Delete(ctx, key)
		}
		_, err := client.Put(ctx, key, []byte(op.value))
		return out, err
	case listTree:
	case listLastKey:
		list = api.TxnList(api.KeyRange{Prefix: op.prefix, Reverse: true}, 1)
	case replaceTree:
		before = []api.TxnOp{api.TxnDeleteRange(api.KeyRange{Prefix: op.prefix}), api.TxnPut(key, []byte(op.value))}
	}
	list.Values = true
	result, err := client.Txn(ctx, api.Txn{Then: append(before, list)})
	if err != nil {
		return out, err
	}
	if op.do == replaceTree {
		out.deleted = *result.Results[0].Count
	}
	for _, k := range result.Results[len(before)].Keys {
		out.seen[slices.Index(l.names[:], k.RawKey()[len(op.prefix):])] = *k.Value
	}
	return out, nil
}

// verify lists every tree once more.
func (l *rangeLoad) verify() {
	client := l.client(oneOf(l.operator.dice, l.Live()...))
	for tree := range l.operations/treeOperations + 1 {
		must(l.t, l.run(0, client, treeOperation{prefix: fmt.Sprintf("tree/%d/", tree), treeInput: treeInput{do: listTree}}))
	}
}

func (l *rangeLoad) check(t *testing.T) {
	byPrefix := map[string][]porcupine.Operation{}
	for _, op := range l.history.ops {
		prefix := op.Input.(treeOperation).prefix
		byPrefix[prefix] = append(byPrefix[prefix], op)
	}
	for prefix, ops := range byPrefix {
		switch porcupine.CheckOperationsTimeout(trees, ops, checkerPatience) {
		case porcupine.Illegal:
			reportHistory(t, prefix, fmt.Errorf("it is not linearizable:%s", describeTreeHistory(ops)))
		case porcupine.Unknown:
			reportHistory(t, prefix, errInconclusive)
		}
	}
}

func describeTreeHistory(ops []porcupine.Operation) (lines string) {
	for _, op := range ops {
		lines += fmt.Sprintf("\n  %d-%d client %d: %+v: %+v", op.Call, op.Return, op.ClientId, op.Input.(treeOperation).treeInput, op.Output)
	}
	return lines
}
