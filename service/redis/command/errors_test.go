package command

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestUncertainReplyNeverSaysThatNothingHappened(t *testing.T) {
	t.Parallel()
	unsent := peer.NotSent(errors.New("n2 is down"))
	puts := []kv.Op{{Verb: kv.Put}, {Verb: kv.Put}}
	for name, reply := range map[string]error{
		"a later attempt":  WriteFailure(format.Uncertain(unsent)),
		"another replica":  Failure(puts[:1], []node.Reply{{Result: kv.Result{Err: unsent, Receipt: kv.Receipt{Answered: 1}}}}),
		"another key":      Failure(puts, []node.Reply{{}, {Result: kv.Result{Err: unsent}}}),
		"a refused second": Partial(resp.Error("TRYAGAIN n2 is down; nothing was changed")),
	} {
		if text := reply.Error(); resp.Error(text).Code() != "UNCERTAIN" || !strings.HasSuffix(text, ": n2 is down") {
			t.Errorf("%s: got %q", name, text)
		}
	}
}
