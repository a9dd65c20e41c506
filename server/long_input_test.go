package server

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
)

// longInput fits into a request's headers, even when it is escaped for a URL.
var longInput = strings.Repeat("é", 8000)

// expectShort checks that an error is short and valid UTF-8, and still names its cause.
func expectShort(t *testing.T, what, text, cause string) {
	t.Helper()
	isCutInACharacter := !utf8.ValidString(text) || strings.Contains(text, `\ufffd`)
	if len(text) > 2500 || isCutInACharacter || !strings.Contains(text, cause) {
		t.Errorf("%s: got %d bytes, %.1200q; want a short error with %q", what, len(text), text, cause)
	}
}

func TestHTTPErrorsAndLogsShortenLongInput(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	var logging sync.Mutex
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &logging, Level: hclog.Debug})
	s := run(t, Config{Logger: logger})
	expand := strings.NewReplacer("LONG", longInput, "DIGITS", strings.Repeat("9", 16_000)).Replace
	for _, test := range []struct{ request, header, body, cause string }{
		{"POST /v1/txn", "", `{"then":[{"op":"put","key":"a","value":"","ttl":"LONG"}]}`, "want"},
		{"POST /v1/batch", "", `[{"op":"put","key":"a","value":"","ttl":"DIGITS"}]`, "ttl"},
		{"POST /v1/batch", "", `[{"op":"LONG","key":"a"}]`, "want"},
		{"POST /v1/batch", "", `[{"LONG":1}]`, "unknown field"},
		{"POST /v1/bulk?format=ndjson", "", `{"key":"a","value":"","ttl":"LONG"}`, "want"},
		{"POST /v1/command", "", `["EXPIRE","a","1","LONG"]`, "Unsupported option"},
		{"POST /put", "", `{"LONG":"v"}`, "use a hash"},
		{"PATCH /v1/kv/a", "", `{"LONG":1}`, "bad_request"},
		{"PUT /v1/kv/LONG", "", "v", "use a hash"},
		{"PUT /v1/kv/a?ttl=LONG", "", "v", "want"},
		{"GET /v1/kv/a?db=LONG", "", "", "want a number"},
		{"GET /v1/kv/a", "ThunderDB-Timeout", "", "bad_request"},
		{"GET /LONG", "", "", "no_route"},
		{"DIGITS /v1/kv/a", "", "", "method_not_allowed"},
	} {
		method, path, _ := strings.Cut(expand(test.request), " ")
		path = strings.ReplaceAll(path, "é", "%C3%A9")
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.HTTPAddr()+path, strings.NewReader(expand(test.body)))
		if err != nil {
			t.Fatal(err)
		}
		req.Close = true
		if test.header != "" {
			req.Header.Set(test.header, longInput)
		}
		response, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		expectShort(t, fmt.Sprint(test), string(answer), test.cause)
	}
	logging.Lock()
	defer logging.Unlock()
	for line := range strings.Lines(log.String()) {
		expectShort(t, "the log", line, "")
	}
}

func TestCommandErrorsShortenLongInput(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}})
	ctx := t.Context()
	r := redisOf(t, s)
	if err := r.XAdd(ctx, &redis.XAddArgs{Stream: "s", Values: []string{"f", "v"}}).Err(); err != nil {
		t.Fatal(err)
	}
	for cause, args := range map[string][]any{
		"ERR Unsupported option":           {"EXPIRE", "s", 1, longInput},
		"' for key name 's'":               {"XGROUP", "SETID", "s", longInput, "0"},
		"ERR Syntax error in HELLO option": {"HELLO", 2, longInput},
		"Try PUBSUB HELP.":                 {"PUBSUB", longInput},
		"ERR Unexpected engine":            {"EVAL", "#!" + longInput + "\nreturn 1", 0},
		"Unsupported option":               {"EVAL", "return redis.call('EXPIRE', 's', 1, ARGV[1])", 0, longInput},
	} {
		expectShort(t, fmt.Sprintf("%.20q", args), fmt.Sprint(r.Do(ctx, args...).Err()), cause)
	}

	multi := r.TxPipeline()
	multi.Set(ctx, "other", "v", 0)
	multi.Do(ctx, "EXPIRE", "s", 1, longInput)
	_, err := multi.Exec(ctx)
	expectShort(t, "MULTI", fmt.Sprint(err), "ERR Unsupported option")

	_, err = s.Client().Command(ctx, 0, []string{"EVAL", "#!" + longInput + "\nreturn 1", "0"})
	expectShort(t, "the embedded client", fmt.Sprint(err), "ERR Unexpected engine")
}

func TestErrorsOfScriptsStayWhole(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}})
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	ctx := t.Context()
	r := redisOf(t, s)
	for _, source := range []string{"return redis.error_reply('MINE ' .. ARGV[1])", "error(ARGV[1])"} {
		for _, keys := range [][]string{nil, {"a"}, {"a", "b"}} {
			args := slices.Concat([]string{"EVAL", source, fmt.Sprint(len(keys))}, keys, []string{longInput})
			errs := map[string]error{"Redis": r.Eval(ctx, source, keys, longInput).Err()}
			_, errs["HTTP"] = remote.Command(ctx, 0, args)
			_, errs["embedded"] = s.Client().Command(ctx, 0, args)
			for way, batch := range map[string]redis.Pipeliner{"a pipeline": r.Pipeline(), "MULTI": r.TxPipeline()} {
				batch.Eval(ctx, source, keys, longInput)
				batch.Eval(ctx, source, keys, longInput)
				_, errs[way] = batch.Exec(ctx)
			}
			for way, err := range errs {
				if !strings.Contains(fmt.Sprint(err), longInput) {
					t.Errorf("%s on %q through %s: got %.100q", source, keys, way, err)
				}
			}
		}
	}
}
