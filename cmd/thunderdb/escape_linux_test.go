package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

const hostile = "\x1b]0;title\a\u009b2J\u202e\u2066\x7f\b\rend"

// shown runs a command on a terminal, and fails if it receives a part of hostile.
func shown(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	tty, written := terminal(t)
	run(t.Context(), args, strings.NewReader(stdin), tty, tty)
	text := written()
	for _, control := range []string{"\x1b]", "\a", "\x9b", "\u202e", "\u2066", "\x7f", "\b", "\rend"} {
		if strings.Contains(text, control) {
			t.Errorf("%q printed %q: %q", args, control, text)
			break
		}
	}
	return text
}

func TestStoredControlCharactersDoNotReachATerminal(t *testing.T) {
	t.Parallel()
	n, key := serveNode(t, "n1"), "k"+hostile
	n.awaitCluster(settledWith(1))
	for key, value := range map[string]string{key: hostile, "binary": "é\x9b\xe2\x80", "two\nlines": ""} {
		if _, err := n.db.Put(t.Context(), key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	quoted, _ := json.Marshal(key)
	for _, c := range []struct {
		stdin string
		args  []string
	}{
		{"", []string{"keys"}}, {"", []string{"keys", "-o", "json"}}, {"", []string{"get", key}}, {"", []string{"get", "missing" + hostile}},
		{"", []string{"keys", "--values"}}, {"", []string{"keys", "--values", "-o", "json"}},
		{"", []string{"export"}}, {"", []string{"explain", key, "-o", "json"}}, {"", []string{"command", "GET", key}},
		{"", []string{"command", "EVAL", `return redis.error_reply("ERR " .. redis.call("GET", KEYS[1]))`, "1", key}},
		{"", []string{"watch", "--key", key, "--initial", "--limit", "1", "-o", "json"}},
		{`{"then":[{"op":"get","key":` + string(quoted) + `}]}`, []string{"txn", "-"}},
	} {
		want(t, shown(t, c.stdin, append([]string{"--addr", n.addr}, c.args...)...), `]0;title`, `\u202e`)
	}
	want(t, shown(t, "", "--addr", n.addr, "get", "binary"), `é\x9b\xe2\x80`)
	want(t, shown(t, "", "--addr", n.addr, "keys", "two"), `two\nlines`)
	want(t, shown(t, "", "--addr", n.addr, "keys", "--values"), `two\nlines`, "binary\t"+`é\x9b\xe2\x80`)

	for want, args := range map[string][]string{hostile: {"get", key}, key + "\n": {"keys", "k"}, "two\nlines\n": {"keys", "two"}} {
		var piped bytes.Buffer
		run(t.Context(), append(args, "--addr", n.addr), nil, &piped, io.Discard)
		if piped.String() != want {
			t.Errorf("%q wrote %q to a pipe, want %q", args, &piped, want)
		}
	}
}

func TestControlCharactersFromANodeDoNotReachATerminal(t *testing.T) {
	t.Parallel()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		enc := json.NewEncoder(w)
		if r.URL.Path == "/v1/bulk" {
			enc.Encode(client.BulkLine{Line: 1, Error: hostile})
			enc.Encode(client.BulkLine{Read: 1, Failed: 1, Done: true})
			return
		}
		enc.Encode(client.Cluster{
			State: client.StateDegraded, Name: hostile, Problems: []client.Fault{{What: hostile}},
			Members: []client.Member{{Name: hostile, Status: "down", Zone: hostile}},
		})
	}))
	defer srv.Close()
	want(t, shown(t, "", "status", "--addr", srv.URL), `\u001b]0;title`)
	want(t, shown(t, "a 1\n", "import", "-", "--addr", srv.URL), `line 1: \u001b]0;title`)
}

func TestScreenJoinsCharactersAcrossWrites(t *testing.T) {
	t.Parallel()
	tty, written := terminal(t)
	w, flush := protect(tty)
	for _, b := range []byte("é👩\u200d💻\u009b\u202e\xe2\t\xf0\x9f") {
		w.Write([]byte{b})
	}
	flush()
	if got, want := written(), "é👩\u200d💻"+`\u009b\u202e\xe2`+"\t"+`\xf0\x9f`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
