package txn

import (
	"encoding/hex"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// samples returns one encoding of each stored and sent format, with a different value in each field.
func samples() map[string][]byte {
	all := map[string][]byte{}
	entry := kv.Entry{Key: []byte("key"), Value: []byte("a value that shares a long run with the old one"), ContentType: "text/plain", Expires: 1e12, Version: kv.Version{Time: 1 << 56, Node: 9}}
	old := []byte("the value that shares a long run with the old one")

	spans := []span{{epoch: 5, first: 1, count: 2}, {epoch: 5, first: 3, count: 1}, {epoch: 6, first: 1, count: 4}}
	all["head"] = (&head{epoch: 6, seq: 20, executor: "n1", unclean: true, now: 1e12, lastWrite: 19, keysThrough: 12, pagesThrough: 11, spans: spans, tail: []byte("tail")}).encode()
	all["tree_header"] = (&header{last: 300, free: 7, owner: []byte("key"), journal: 5}).encode()
	all["tree_header_of_journal_0"] = (&header{last: 300, free: 7, owner: []byte("key")}).encode()
	all["registry"] = (&registry{started: 1<<63 | 2, pauses: []registeredPause{{7, 1e12}}}).encode()

	var keys Encoder
	keys.List([][]byte{headKeys[0], headKeys[17], registryKey, spans[2].key(3), pageKey(nil, 77, 0), pageKey(nil, 77, 300)})
	all["keys"] = keys

	w := workspace{cache: &cache{attempt: 1}}
	w.keys = []*slot{{entry: kv.Entry{Key: entry.Key, Value: old}, next: &entry, seq: 8, claim: claim.ID{Epoch: 6, Number: 3}}}
	w.pages = []*slot{
		{entry: kv.Entry{Key: []byte("page"), Value: old}, next: &kv.Entry{Value: entry.Value}, seq: 9},
		{entry: kv.Entry{Key: []byte("freed"), Value: old}, next: &kv.Entry{Deleted: true}, seq: 9},
	}
	record := w.changes()
	record.loggedResult(&loggedResult{4, result{id: 2, data: []byte("answer")}})
	all["record"] = record.take(record.len())

	request := wireRequest{id: 6, ticket: 8, left: time.Second, program: "p", args: [][]byte{{'a'}, {}}, group: 1<<63 | 5, watched: true, extensible: true, maxReply: 900}
	all["frame"] = (&frame{session: 7, member: "n1", token: 3, number: 4, acks: []uint64{5}, cancels: []uint64{1, 2}, requests: []wireRequest{request}, capacity: 1 << 30, parts: []wantedPart{{2, 1 << 20}}}).encode([]byte{journalMessage, 5})

	results := []result{{id: 1, data: []byte("answer"), times: work.Times{Memory: time.Millisecond, Running: 2 * time.Millisecond, Replicas: time.Second}}}
	for _, err := range []error{
		errors.New("ERR no"), ErrUnblocked, ErrTooLarge, kv.ErrTooLarge, kv.ErrFull, kv.ErrPrecondition, kv.ErrConflict, kv.ErrNotFound,
		notApplied(errors.New("later")), work.ErrBusy, NeedsTimeError(5000), movedError{to: 5, spans: true},
	} {
		status, data := failure(err)
		if status != statusNeedsTime && status != statusMoved {
			data = []byte("text")
		}
		results = append(results, result{id: 2, status: status, data: data})
	}
	kept := keptResult{result: result{id: 3, data: []byte("a large answer")}, seq: 9}
	results = append(results, kept.part(2, 5), (&requestOf{wireRequest: request}).notice())
	var answered Encoder
	answered.reply(&reply{executor: "n2", token: 3, more: true, results: results})
	all["reply"] = answered

	var present Encoder
	present.presence(presence{alive: true, stopped: []uint64{3, 300}})
	all["presence"] = present

	var operation Encoder
	condition := &kv.Condition{Matches: true, Tombstones: true, Since: 5, Match: []kv.Version{{Time: 1, Node: 2}}, NoneMatch: []kv.Version{{Time: 3, Node: 4}}}
	operation.op(&kv.Op{Verb: kv.Update, Entry: entry, If: condition, Change: &kv.Change{Func: "f", Args: [][]byte{{'a'}}}})
	operation.receipt(&kv.Receipt{N: 5, Need: 3, Answered: 4, Durable: 2, Ring: 9})
	operation.opResult(&kv.Result{Entry: entry, Existed: true})
	operation.opResult(&kv.Result{Entry: kv.Entry{Value: []byte("7")}, Computed: true, Expired: 1e12})
	all["operation"] = operation
	return all
}

type requestOf = request

// These formats are released. Never change a file: add a new format instead.
func TestFormatsMatchGoldenFiles(t *testing.T) {
	t.Parallel()
	for name, data := range samples() {
		want, err := os.ReadFile("testdata/" + name + ".hex")
		if err != nil {
			t.Fatal(err)
		}
		if got := hex.Dump(data); got != string(want) {
			t.Errorf("%s is encoded as\n%swant\n%s", name, got, want)
		}
	}
}
