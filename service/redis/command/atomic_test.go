package command

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// Nodes of other releases call these functions, so their names and formats must not change.
func TestFunctionsKeepTheirWireFormat(t *testing.T) {
	t.Parallel()
	functions := Functions()
	for name := range strings.FieldsSeq(`set setnx setex psetex getset getex getdel mset append setrange incr decr incrby decrby
		incrbyfloat setbit bitfield del unlink delifeq restore expire pexpire expireat pexpireat persist exec`) {
		if functions["redis "+name] == nil {
			t.Fatalf("no function for %s", name)
		}
	}
	for _, test := range []struct{ name, args, reply, value string }{
		{"incrby", "2", ":7\r\n", "7"},
		{"incrby", "x", "ERR value is not an integer or out of range", ""},
		{"set", "new NX", "_\r\n", "5"},
		{"set", "new GET", "$1\r\n5\r\n", "new"},
		{"del", "", ":1\r\n", ""},
		{"exec", "2 INCR k 4 SET k v NO 3 OBJECT ENCODING k", "*3\r\n:6\r\n-ERR syntax error\r\n$3\r\nint\r\n", "6"},
	} {
		next, reply, err := functions["redis "+test.name](&kv.Entry{Value: []byte("5")}, bytes.Fields([]byte(test.args)), 1000)
		if errors.Is(err, kv.ErrRefused) {
			reply = []byte(err.Error())
		}
		if string(reply) != test.reply || string(valueOf(next)) != test.value {
			t.Errorf("%+v: got %q and the value %q, %v", test, reply, valueOf(next), err)
		}
	}
}
