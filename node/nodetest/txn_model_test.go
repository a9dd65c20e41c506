package nodetest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

// A group is a few keys that transactions use together. Their names end in one of these letters:
// integers a to c, and lists d and e. Taking a whole group as one object makes linearizability of
// its history the same as strict serializability.
const groupKeys = "abcde"

// replyEither stands for one key's share in a count that does not show which keys existed.
const replyEither = "0 or 1"

// txnInput is commands that take effect atomically. "EXPECT key value" stands for a WATCH.
type txnInput struct {
	commands [][]string
	bare     bool // one command, whose reply is not in an array
	// In a pipeline, id names the command and after the last one before it that has succeeded.
	client    int
	id, after int64
	from, to  int64 // Unix milliseconds of the call and the reply
}

type modelKey struct {
	value   string // "" if missing; a list's elements are separated by spaces
	expires int64
}

type groupState struct {
	keys [len(groupKeys)]modelKey
	last [txnClients + 1]int64 // the id of each client's last pipelined command
}

var txnModel = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{groupState{}} },
	Step: func(state, input, output any) (next []any) {
		in := input.(txnInput)
		for _, s := range state.(groupState).expire(in) {
			if in.after != 0 && s.last[in.client] != in.after {
				continue
			}
			before := s
			reply, held := s.run(in)
			switch {
			case output == replyLost && !held:
				next = append(next, before)
			case output == replyLost:
				next = append(next, s)
			case held && (output == reply || output == replyEither):
				s.last[in.client] = in.id
				next = append(next, s)
			}
		}
		return next
	},
	Equal: func(a, b any) bool { return a == b },
}).ToModel()

// expire returns the states that an operation may find, given when it ran.
func (s groupState) expire(in txnInput) []groupState {
	states := []groupState{s}
	for i, key := range s.keys {
		if key.expires == 0 || in.to < key.expires {
			continue
		}
		for at, other := range states {
			other.keys[i] = modelKey{}
			if in.from > key.expires {
				states[at] = other
			} else {
				states = append(states, other)
			}
		}
	}
	return states
}

// run returns the reply to an input, and whether its expectations held.
func (s *groupState) run(in txnInput) (reply string, held bool) {
	var replies []string
	for _, args := range in.commands {
		if args[0] != "EXPECT" {
			replies = append(replies, s.apply(args))
		} else if s.apply([]string{"GET", args[1]}) != args[2] {
			return "", false
		}
	}
	if in.bare {
		return replies[0], true
	}
	return array(replies...), true
}

// apply runs a command on any number of keys.
func (s *groupState) apply(args []string) string {
	switch args[0] {
	case "MSET":
		for pair := range slices.Chunk(args[1:], 2) {
			s.applyToKey("SET", pair[0], pair[1])
		}
		return "OK"
	case "MGET":
		var values []string
		for _, key := range args[1:] {
			values = append(values, s.applyToKey("GET", key))
		}
		return array(values...)
	case "DEL", "UNLINK", "EXISTS", "TOUCH":
		count := 0
		for _, key := range args[1:] {
			if s.applyToKey(args[0], key) == "1" {
				count++
			}
		}
		return strconv.Itoa(count)
	}
	return s.applyToKey(args...)
}

func (s *groupState) applyToKey(args ...string) string {
	key := &s.keys[strings.IndexByte(groupKeys, args[1][len(args[1])-1])]
	existed := map[bool]string{false: "0", true: "1"}[key.value != ""]
	switch args[0] {
	case "GET":
		if key.value == "" {
			return "nil"
		}
		return key.value
	case "SET":
		*key = modelKey{value: args[2]}
		return "OK"
	case "INCRBY":
		old, _ := strconv.Atoi(key.value)
		by, _ := strconv.Atoi(args[2])
		key.value = strconv.Itoa(old + by)
		return key.value
	case "EXISTS", "TOUCH":
		return existed
	case "DEL", "UNLINK":
		*key = modelKey{}
		return existed
	case "PEXPIREAT":
		if key.value != "" {
			key.expires, _ = strconv.ParseInt(args[2], 10, 64)
		}
		return existed
	case "RPUSH":
		for _, element := range args[2:] {
			key.value = strings.TrimSpace(key.value + " " + strings.TrimRight(element, "."))
		}
		return strconv.Itoa(strings.Count(key.value, " ") + 1)
	case "LRANGE":
		return array(key.value)
	}
	panic("the model has no " + args[0])
}

// withoutUnreadNames gives one name to all elements that no reply shows. That changes no verdict, but
// spares the checker from trying every order of the pushes whose outcome is unknown.
func withoutUnreadNames(ops []porcupine.Operation) []porcupine.Operation {
	read := map[string]bool{}
	for _, op := range ops {
		for _, word := range leaves(op.Output.(string)) {
			read[word] = true
		}
	}
	ops = slices.Clone(ops)
	for i := range ops {
		in := ops[i].Input.(txnInput)
		in.commands = slices.Clone(in.commands)
		for at, args := range in.commands {
			in.commands[at] = slices.Clone(args)
			for n := 2; args[0] == "RPUSH" && n < len(args); n++ {
				if !read[strings.TrimRight(args[n], ".")] {
					in.commands[at][n] = "\x00unread"
				}
			}
		}
		ops[i].Input = in
	}
	return ops
}

// checkSerializable returns an error, with the history, unless that is strictly serializable.
func checkSerializable(ops []porcupine.Operation) error {
	result := porcupine.CheckOperationsTimeout(txnModel, withoutUnreadNames(ops), checkerPatience)
	switch result {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return errInconclusive
	}
	var text strings.Builder
	for _, op := range ops {
		in := op.Input.(txnInput)
		commands := strings.ReplaceAll(fmt.Sprint(in.commands), ".", "")
		fmt.Fprintf(&text, "\n%d-%d (%d-%d ms) %v %s: %s", op.Call, op.Return, in.from%1e6, in.to%1e6, op.Metadata, commands, op.Output)
	}
	return fmt.Errorf("%s%s", result, &text)
}

func TestTransactionCheckerRejectsAnomalies(t *testing.T) {
	t.Parallel()
	op := func(call, ret int64, commands, reply string) porcupine.Operation {
		in := txnInput{from: call, to: ret}
		for command := range strings.SplitSeq(commands, ";") {
			in.commands = append(in.commands, strings.Fields(command))
		}
		return porcupine.Operation{Input: in, Call: call, Return: ret, Output: reply}
	}
	piped := func(id int64, commands, reply string) porcupine.Operation {
		o := op(1, 9, commands, reply)
		in := o.Input.(txnInput)
		in.id, in.after = id, id-1
		o.Input = in
		return o
	}
	type ops = []porcupine.Operation
	// Each history is valid, until its last reply is replaced.
	for name, test := range map[string]struct {
		history ops
		wrong   string
	}{
		"stale read":     {ops{op(1, 2, "SET a 1", "[OK]"), op(3, 4, "GET a", "[1]")}, "[nil]"},
		"fractured read": {ops{op(1, 4, "INCRBY a -1;INCRBY b 1", "[-1 1]"), op(2, 3, "GET a;GET b", "[-1 1]")}, "[-1 nil]"},
		"mixed pair":     {ops{op(1, 4, "MSET a 1 b 1", "[OK]"), op(2, 3, "MSET a 2 b 2", "[OK]"), op(5, 6, "MGET a b", "[[1 1]]")}, "[[1 2]]"},
		"half deleted":   {ops{op(1, 2, "MSET a 1 b 1", "[OK]"), op(3, 6, "DEL a b", "[2]"), op(4, 5, "EXISTS a b", "[2]")}, "[1]"},
		"lost update":    {ops{op(1, 4, "INCRBY a 1", "[1]"), op(2, 3, "INCRBY a 1", "[2]")}, "[1]"},
		"write skew":     {ops{op(1, 4, "GET a;SET b 1", "[nil OK]"), op(2, 3, "GET b;SET a 1", "[1 OK]")}, "[nil OK]"},
		"ignored watch":  {ops{op(1, 2, "SET a 1", "[OK]"), op(3, 4, "EXPECT a nil;SET b 1", replyLost)}, "[OK]"},
		"duplicate":      {ops{op(1, math.MaxInt64, "RPUSH d x", replyLost), op(2, 3, "LRANGE d", "[[x]]")}, "[[x x]]"},
		"half applied":   {ops{op(1, math.MaxInt64, "RPUSH d x;RPUSH e x", replyLost), op(2, 3, "LRANGE d;LRANGE e", "[[] []]")}, "[[x] []]"},
		"write cycle":    {ops{op(1, 4, "RPUSH d x;RPUSH e x", "[1 1]"), op(2, 3, "RPUSH d y;RPUSH e y", "[2 2]")}, "[2 1]"},
		"early expiry":   {ops{op(1, 2, "SET a 1;PEXPIREAT a 9", "[OK 1]"), op(3, 4, "GET a", "[1]")}, "[nil]"},
		"late expiry":    {ops{op(1, 2, "SET a 1;PEXPIREAT a 3", "[OK 1]"), op(5, 6, "GET a", "[nil]")}, "[1]"},
		"reordered":      {ops{piped(1, "SET a 1", "[OK]"), piped(2, "GET a", "[1]")}, "[nil]"},
	} {
		if err := checkSerializable(test.history); err != nil {
			t.Errorf("the history without %s: %v", name, err)
		}
		test.history[len(test.history)-1].Output = test.wrong
		if err := checkSerializable(test.history); err == nil || errors.Is(err, errInconclusive) {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestTransactionCheckerHandlesManyUnknownPushes(t *testing.T) {
	t.Parallel()
	var ops []porcupine.Operation
	for i := range 11 {
		in := txnInput{commands: [][]string{{"RPUSH", "d", fmt.Sprint("x", i)}}}
		ops = append(ops, porcupine.Operation{Input: in, Call: int64(i), Return: math.MaxInt64, Output: replyLost})
	}
	read := txnInput{commands: [][]string{{"LRANGE", "d"}}}
	must(t, checkSerializable(append(ops, porcupine.Operation{Input: read, Call: 20, Return: 21, Output: "[[]]"})))
}
