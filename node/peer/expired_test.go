package peer

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestResultCarriesTheReplacedExpiry(t *testing.T) {
	t.Parallel()
	sent := kv.Result{Expired: 1_800_000_000_000, Entry: kv.Entry{Value: []byte("answer")}, Receipt: kv.Receipt{N: 3}}
	var got kv.Result
	d := newDecoder(appendResult(nil, &sent))
	d.result(&got)
	if d.Failed || got.Err != nil || got.Expired != sent.Expired || string(got.Entry.Value) != "answer" || got.Receipt != sent.Receipt {
		t.Errorf("the decoded result is %+v, %v; want %+v", got, d.err(), sent)
	}
}
