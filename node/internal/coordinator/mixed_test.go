package coordinator_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// register is the state of one key if its writes ran one by one.
type register struct {
	exists  bool
	value   string
	version kv.Version
}

// check compares the reply to a write with the register, and advances that.
func (r *register) check(op *kv.Op, reply *node.Reply) error {
	var wantErr error
	next := register{exists: true, value: string(op.Value), version: reply.Entry.Version}
	switch {
	case op.If != nil && r.exists:
		wantErr = kv.ErrPrecondition
	case op.Verb == kv.Delete:
		next.exists = false
	case op.Verb == kv.Update:
		next.value = r.value + string(op.Change.Args[0])
	}
	switch {
	case !errors.Is(reply.Err, wantErr):
		return fmt.Errorf("got %v, want %v", reply.Err, wantErr) //nolint:errorlint // Either may be nil.
	case wantErr != nil:
		return nil
	case !op.Blind && reply.Existed != r.exists:
		return fmt.Errorf("the key existed: %t, want %t", reply.Existed, r.exists)
	case next.version.Compare(r.version) <= 0:
		return fmt.Errorf("version %v follows %v", next.version, r.version)
	}
	*r = next
	return nil
}

// randomWrite returns a write of one of the first kinds. The first three kinds are plain.
func randomWrite(random *rand.Rand, key []byte, kinds int) kv.Op {
	op := put(key, fmt.Sprint(random.IntN(1000)))
	switch random.IntN(kinds) {
	case 1:
		op.Blind = true
	case 2:
		op = kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}}
	case 3:
		op.If = &kv.Condition{NoneMatchAny: true}
	case 4:
		op = kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: key}, Change: &kv.Change{Func: "append", Args: [][]byte{op.Value}}}
	}
	return op
}

func TestWritesThatShareRoundsHaveTheResultsOfSingleOnes(t *testing.T) {
	t.Parallel()
	for _, shape := range []struct{ nodes, replicas int }{{1, 1}, {2, 1}, {3, 3}} {
		t.Run(fmt.Sprint(shape), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, shape.replicas).grow(shape.nodes)
			random := rand.New(rand.NewPCG(1, 2))
			registers := map[string]*register{}
			for i := range 6 {
				registers[fmt.Sprint("k", i)] = new(register)
			}
			for batch := range 120 {
				n := c.running()[batch%shape.nodes]
				ops := make([]kv.Op, 1+random.IntN(20))
				kinds := 2 + random.IntN(4)
				for i := range ops {
					ops[i] = randomWrite(random, fmt.Append(nil, "k", random.IntN(len(registers))), kinds)
				}
				for i, reply := range n.DoAll(t.Context(), ops) {
					if err := registers[string(ops[i].Key)].check(&ops[i], &reply); err != nil {
						t.Fatalf("batch %d, %s of %s at index %d: %v", batch, ops[i].Verb, ops[i].Key, i, err)
					}
				}
				for key, want := range registers {
					got := n.Do(t.Context(), new(get([]byte(key))), nil)
					if (got.Err == nil) != want.exists || want.exists && string(got.Entry.Value) != want.value {
						t.Fatalf("after batch %d, %s is %q, %v; want %+v", batch, key, got.Entry.Value, got.Err, *want)
					}
				}
			}
		})
	}
}

func TestOnlyTheLastWriteOfAKeyInARunIsStored(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	n := c.node("n1")
	key := c.keyOf("n1")
	ops := []kv.Op{put(key, "a"), put(key, "b"), put(key, "c")}
	for i := range ops {
		ops[i].Need = kv.All
	}
	replies := n.DoAll(t.Context(), ops)
	last := replies[len(replies)-1].Entry.Version
	for i, reply := range replies {
		if reply.Err != nil || reply.Entry.Version.Time != last.Time {
			t.Errorf("write %d has version %v, %v; want the time of %v", i, reply.Entry.Version, reply.Err, last)
		}
	}
	for _, each := range c.running() {
		if e, err := each.Store.Get(t.Context(), key, nil); err != nil || string(e.Value) != "c" || e.Version != last {
			t.Errorf("%s holds %q with version %v, %v; want version %v", each.Name(), e.Value, e.Version, err, last)
		}
	}
}
