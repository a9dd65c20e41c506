package migrate

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

func TestParseURL(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"redis://host":                  "host:6379   -1 false",
		"REDISS://u:p%40@[::1]:1/3":     "[::1]:1 u p@ 3 true",
		"valkey://secret@host/":         "host:6379  secret -1 false",
		"redis://:se/cr#et@host:7000/0": "host:7000  se/cr#et 0 false",
		"redis://:secret":               "",
		"redis://host/secret":           "",
		"redis://host?password=secret":  "",
		"redis://a:1,b:2":               "",
	} {
		r, err := ParseURL(url)
		if err != nil {
			if want != "" || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v", url, err)
			}
		} else if got := fmt.Sprint(r, " ", r.user, " ", r.Password, " ", r.db, r.TLS != nil); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

// scripted runs a scanner against fixed replies, and returns its records and messages.
func scripted(replies string) (run *importRun, records string, messages *[]string, err error) {
	var out bytes.Buffer
	messages = new([]string)
	run = &importRun{observer: Observer{Message: func(line string) { *messages = append(*messages, line) }}, reported: map[int64]bool{}}
	w := recordWriter{run: run, out: bufio.NewWriter(&out)}
	err = (&scanner{conn: replying(replies), visit: w.write}).run([]int{0})
	_ = w.out.Flush()
	return run, out.String(), messages, err
}

func bulk(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }

func TestKeysThatChangeOrFailDoNotStopAScan(t *testing.T) {
	t.Parallel()
	good, _ := rdb.Dump(collection.String, slices.Values([]collection.Element{{Name: []byte("v")}}))
	damaged, _ := rdb.Dump(collection.List, slices.Values(make([]collection.Element, partElements+1)))
	damaged[len(damaged)-1]++
	keys := []struct{ name, replies string }{
		{"deleted", ":-1\r\n$-1\r\n"},
		{"created", ":-2\r\n" + bulk(string(good))},
		{"expired", ":5\r\n" + bulk(string(good))},
		{"moved", "-MOVED 1 a:1\r\n-MOVED 1 a:1\r\n"},
		{"unknown", ":-1\r\n" + bulk("\x63 and more")},
		{"damaged", ":-1\r\n" + bulk(string(damaged))},
		{"good", ":-1\r\n" + bulk(string(good))},
	}
	page, replies := ":-2\r\n*2\r\n"+bulk("0")+"*7\r\n", ""
	for _, key := range keys {
		page, replies = page+bulk(key.name), replies+key.replies
	}
	run, records, messages, err := scripted(page + replies)
	if err != nil || !strings.HasSuffix(records, `"part":1,"more":true}`+"\n"+`{"key_b64":"Z29vZA==","value_b64":"dg=="}`+"\n") {
		t.Errorf("got %v, and records that end with %q", err, records[max(0, len(records)-80):])
	}
	run.relay(client.BulkLine{Line: 1, Error: "part 2 is missing"}) // that key has been reported
	run.relay(client.BulkLine{Line: 2, Error: "full"})
	want := []string{
		`db 0, key "moved": the server replied "MOVED 1 a:1"`, `db 0, key "unknown": RDB type 99 is not supported`,
		`db 0, key "damaged": at byte 4110: wrong checksum`, `db 0, key "good": full`,
	}
	if !slices.Equal(*messages, want) || run.totals != (Totals{Read: 4, Failed: 4, Expired: 3}) {
		t.Errorf("got %+v and %q", run.totals, *messages)
	}
	if _, _, _, err := scripted(page + replies[:len(replies)-5]); err == nil {
		t.Error("a truncated reply is not an error")
	}
}

func TestAKeyThatTheServerWithholdsIsNotSkipped(t *testing.T) {
	t.Parallel()
	var skipped []string
	run := &importRun{observer: Observer{Message: func(string) {}, Skipped: func(line string) { skipped = append(skipped, line) }}}
	w := recordWriter{run: run, out: bufio.NewWriter(io.Discard)}
	page := ":-2\r\n*2\r\n" + bulk("0") + "*2\r\n" + bulk("moved") + bulk("unknown")
	replies := "-MOVED 1 a:1\r\n-MOVED 1 a:1\r\n" + ":-1\r\n" + bulk("\x63 and more")
	err := (&scanner{conn: replying(page + replies), visit: w.write}).run([]int{0})
	if want := []string{`db 0, key "unknown": RDB type 99 is not supported`}; err != nil || !slices.Equal(skipped, want) || run.totals != (Totals{Read: 1, Failed: 1}) {
		t.Errorf("got %v and %+v, and skipped %q", err, run.totals, skipped)
	}
}

func TestARefusalOfAllKeysStopsAScan(t *testing.T) {
	t.Parallel()
	page := ":-2\r\n*2\r\n" + bulk("0") + "*1\r\n" + bulk("k") + ":-1\r\n"
	for replies, want := range map[string]string{
		page + "-NOPERM this user has no permissions to run the 'dump' command": "import an RDB file",
		":-2\r\n-NOPERM User u has no permissions to run the 'scan' command":    "import an RDB file",
		page + "-LOADING Redis is loading the dataset in memory":                "LOADING",
		page + "-NOPERM No permissions to access a key":                         "<nil>",
	} {
		if _, _, _, err := scripted(replies + "\r\n"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", replies, err, want)
		}
	}
}

func replying(replies string) *conn {
	return &conn{in: bufio.NewReader(strings.NewReader(replies)), out: bufio.NewWriter(io.Discard)}
}

func TestRefusedConnectionsNameTheCause(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ password, reply, want string }{
		{"secret", "ERR max number of clients reached", "max number of clients"},
		{"", "ERR max number of clients reached", "max number of clients"},
		{"", "DENIED Redis is running in protected mode", "protected mode"},
		{"secret", "ERR AUTH <password> called without any password configured", "requires no password"},
		{"secret", "ERR unknown command 'AUTH', with args beginning with: 'secret'", "rejected the user name or password"},
		{"", "NOPERM no permissions to run the 'ping' command", "<nil>"},
	} {
		got := fmt.Sprint((&Redis{Password: test.password}).authenticate(replying("-" + test.reply + "\r\n")))
		if !strings.Contains(got, test.want) || strings.Contains(got, "secret") {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

func TestRefusesAReplicaWithoutItsMaster(t *testing.T) {
	t.Parallel()
	role := "-NOPERM\r\n*5\r\n" + bulk("slave") + bulk("host") + ":1\r\n"
	for replies, want := range map[string]bool{
		bulk("role:slave\r\nmaster_link_status:down\r\n"): true,
		bulk("role:slave\r\nmaster_link_status:up\r\n"):   false,
		role + bulk("connect") + ":-1\r\n":                true,
		role + bulk("connected") + ":5\r\n":               false,
		"-NOPERM\r\n-NOPERM\r\n":                          false,
	} {
		err := new(Redis).checkFresh(replying(replies))
		if (err != nil) != want || want && !strings.Contains(err.Error(), "--allow-incomplete") {
			t.Errorf("%q: got %v", replies, err)
		}
	}
}

func TestAReportedKeyCountsAsFailedWhateverTheNodeCounts(t *testing.T) {
	t.Parallel()
	for stored, want := range map[int64]Totals{3: {Read: 3, Stored: 2, Failed: 1}, 1: {Read: 3, Stored: 1, Failed: 2}} {
		run := &importRun{totals: Totals{Read: 3, Failed: 1}}
		if got := run.finish(stored, true); got != want {
			t.Errorf("the node has counted %d: got %+v, want %+v", stored, got, want)
		}
	}
}
