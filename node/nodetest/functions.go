package nodetest

import "github.com/thunderdb/thunderdb/kv"

// The names of the update functions that are registered on every simulated node.
const (
	funcAppend = "append" // appends the argument, and returns the new value
	funcLock   = "lock"   // stores the argument if the key is absent, and returns the key's value
	funcUnlock = "unlock" // deletes the key if its value equals the argument, and then returns "yes"
)

var functions = map[string]kv.Func{
	funcAppend: func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		next, _, err := kv.Append(old, args, now)
		return next, next.Value, err
	},
	funcLock: func(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
		if old != nil {
			return old, old.Value, nil
		}
		return &kv.Entry{Value: args[0]}, args[0], nil
	},
	funcUnlock: func(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
		if old != nil && string(old.Value) == string(args[0]) {
			return nil, []byte("yes"), nil
		}
		return old, nil, nil
	},
}
