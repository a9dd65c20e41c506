package command

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func TestOOMMeansThatNoKeyWasStored(t *testing.T) {
	t.Parallel()
	ops := []kv.Op{{Verb: kv.Put}, {Verb: kv.Put}}
	full := node.Reply{Result: kv.Result{Err: kv.ErrFull}}
	for code, replies := range map[string][]node.Reply{"OOM": {full, full}, "UNCERTAIN": {{}, full}} {
		if err := Failure(ops, replies); err == nil || !strings.HasPrefix(err.Error(), code) {
			t.Errorf("got %v, want %s", err, code)
		}
	}
}
