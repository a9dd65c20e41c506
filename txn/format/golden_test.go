package format

import (
	"encoding/hex"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// samples returns one encoding of each stored and sent format, with a different value in each field.
func samples() map[string][]byte {
	all := map[string][]byte{}
	entry := kv.Entry{Key: []byte("key"), Value: []byte("a value that shares a long run with the old one"), ContentType: "text/plain", Expires: 1e12, Version: kv.Version{Time: 1 << 56, Node: 9}}
	old := []byte("the value that shares a long run with the old one")

	spans := []Span{{Epoch: 5, First: 1, Count: 2}, {Epoch: 5, First: 3, Count: 1}, {Epoch: 6, First: 1, Count: 4}}
	all["head"] = (&Head{Epoch: 6, Seq: 20, Executor: "n1", Unclean: true, Now: 1e12, LastWrite: 19, KeysThrough: 12, PagesThrough: 11, Spans: spans, Tail: []byte("tail")}).Encode()
	all["tree_header"] = (&TreeHeader{Last: 300, Free: 7, Owner: []byte("key"), Journal: 5}).Encode()
	all["tree_header_of_journal_0"] = (&TreeHeader{Last: 300, Free: 7, Owner: []byte("key")}).Encode()
	all["registry"] = (&Registry{Started: 1<<63 | 2, Pauses: []Pause{{7, 1e12}}}).Encode()

	var keys Encoder
	keys.List([][]byte{HeadKey(0), HeadKey(17), RegistryKey, spans[2].Key(3), PageKey(nil, 77, 0), PageKey(nil, 77, 300)})
	all["keys"] = keys

	record := new(Rope)
	record.KeyItem(claim.ID{Epoch: 6, Number: 3}, 8, &kv.Entry{Key: entry.Key, Value: old}, &entry)
	record.PageItem(9, &kv.Entry{Key: []byte("page"), Value: old}, &kv.Entry{Value: entry.Value})
	record.PageItem(9, &kv.Entry{Key: []byte("freed"), Value: old}, &kv.Entry{Deleted: true})
	record.ResultItem(&LoggedResult{4, Result{ID: 2, Data: []byte("answer")}})
	all["record"] = record.Take(record.Len())

	request := Request{ID: 6, Ticket: 8, Left: time.Second, Program: "p", Args: [][]byte{{'a'}, {}}, Group: 1<<63 | 5, Watched: true, Extensible: true, MaxReply: 900}
	all["frame"] = (&Frame{Session: 7, Member: "n1", Token: 3, Number: 4, Acks: []uint64{5}, Cancels: []uint64{1, 2}, Requests: []Request{request}, Capacity: 1 << 30, Parts: []WantedPart{{2, 1 << 20}}}).Encode([]byte{JournalMessage, 5})

	results := []Result{{ID: 1, Data: []byte("answer"), Times: work.Times{Memory: time.Millisecond, Running: 2 * time.Millisecond, Replicas: time.Second}}}
	for _, err := range []error{
		errors.New("ERR no"), ErrUnblocked, ErrTooLarge, kv.ErrTooLarge, kv.ErrFull, kv.ErrPrecondition, kv.ErrConflict, kv.ErrNotFound,
		NotApplied(errors.New("later")), work.ErrBusy, NeedsTimeError(5000), MovedError{To: 5, Spans: true},
	} {
		status, data := EncodeError(err)
		if status != statusNeedsTime && status != StatusMoved {
			data = []byte("text")
		}
		results = append(results, Result{ID: 2, Status: status, Data: data})
	}
	kept := Result{ID: 3, Data: []byte("a large answer")}
	results = append(results, kept.Part(true, 2, 5), request.Notice())
	var answered Encoder
	answered.Reply(&Reply{Executor: "n2", Token: 3, More: true, Results: results})
	all["reply"] = answered

	var present Encoder
	present.Presence(Presence{Alive: true, Stopped: []uint64{3, 300}})
	all["presence"] = present

	var operation Encoder
	condition := &kv.Condition{Matches: true, Tombstones: true, Since: 5, Match: []kv.Version{{Time: 1, Node: 2}}, NoneMatch: []kv.Version{{Time: 3, Node: 4}}}
	operation.Op(&kv.Op{Verb: kv.Update, Entry: entry, If: condition, Change: &kv.Change{Func: "f", Args: [][]byte{{'a'}}}})
	operation.Receipt(&kv.Receipt{N: 5, Need: 3, Answered: 4, Durable: 2, Ring: 9})
	operation.OpResult(&kv.Result{Entry: entry, Existed: true})
	operation.OpResult(&kv.Result{Entry: kv.Entry{Value: []byte("7")}, Computed: true, Expired: 1e12})
	all["operation"] = operation
	return all
}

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
