package httpapi

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func TestCommandRouteRunsValidCommandsAndExplainsRefusals(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Limits: Limits{Value: 30, BatchOps: 3}})
	for _, c := range []struct {
		body   string
		status int
		want   string
	}{
		{`["MSET","n",9007199254740993,{"b64":"/w=="},{"b64":"/gA="}]`, 200, `{"result":"OK"}`},
		{`["mget","n",{"b64":"/w=="},"none"]`, 200, `{"result":["9007199254740993",{"b64":"/gA="},null]}`},
		{`["SET","m","v"]`, 200, `"OK"`},
		{`["LSET","none",0,"v"]`, 409, `"detail":"ERR no such key"`},
		{`["HGETALL","m"]`, 409, `"title":"the command failed","status":409,"detail":"WRONGTYPE `},
		{`["GET"]`, 400, "wrong number of arguments"},
		{`["GET",""]`, 400, "empty key"},
		{`["SET","k","v","BAD"]`, 400, "syntax error"},
		{`["FLUSHALL","now"]`, 400, "syntax error"},
		{`["MULTI"]`, 400, "Redis connection"},
		{`["GET",null]`, 400, "element 1"},
		{`["GET","\ud800"]`, 400, "surrogate"},
		{`["GET","k"] []`, 400, "unexpected data"},
		{`[]`, 400, "want a JSON array"},
		{`["DEL",1,2,3,4]`, 413, "4 keys"},
		{`["SET","k","` + strings.Repeat("x", 31) + `"]`, 413, "argument 2"},
	} {
		wantResponse(t, ask(s, "POST", commandPath, c.body), c.status, c.want)
	}
	const del = `["DEL","m"]`
	wantResponse(t, ask(s, "POST", commandPath, del, "Sec-Fetch-Site: cross-site"), 403, "cross_origin")
	wantResponse(t, ask(s, "POST", commandPath, del, "If-Match: *"), 400, "preconditions")
	wantResponse(t, ask(s, "POST", commandPath+"?w=4", del), 400, "which is 3")
	wantResponse(t, ask(s, "DELETE", "/delete/m?db=1", ""), 400, "db applies only")
	wantResponse(t, ask(s, "POST", commandPath, del), 200, `{"result":1}`)
}

func TestCommandCheckRunsNothingAndFindsDestructiveCommands(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.do = func(_ context.Context, op *kv.Op) error {
		t.Errorf("the check ran %s %q", op.Verb, op.Key)
		return nil
	}
	s := f.serve(t, Config{})
	check := func(line string) *httptest.ResponseRecorder {
		return ask(s, "POST", commandCheckPath, `["`+strings.ReplaceAll(line, " ", `","`)+`"]`)
	}
	for _, line := range []string{
		"flushdb", "FLUSHALL ASYNC", "DEL k", "UNLINK k", "SET k v", "RENAME a b", "EXPIRE k 0", "LTRIM k 0 1", "LPOP k", "HDEL k f",
		"SORT k STORE out", "GEORADIUS k 0 0 1 m STORE out", "SUNIONSTORE out k", "XADD k nomkstream maxlen 1 * f v", "XTRIM k MINID 1",
		"XGROUP DESTROY k g", "EVAL return 0", "EVALSHA abc 0", "SCRIPT FLUSH", "RESTORE k 0 x REPLACE",
	} {
		wantResponse(t, check(line), 200, `"destructive":true`)
	}
	for _, line := range []string{"GET k", "SORT k", "EVAL_RO return 0", "INCR k", "RPUSH k v", "XADD k * f v", "XGROUP CREATE k g 0", "SCRIPT LOAD x"} {
		wantResponse(t, check(line), 200, `"destructive":false`)
	}
	wantResponse(t, check("FLUSHDB"), 200, "Deletes all keys of the selected database")
	wantResponse(t, check("DEL"), 400, "wrong number of arguments")
}

func TestCommandRouteEnforcesPermissionsAndPrefixes(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "reader read", "writer write", "shop read write prefix=a")})
	for name, denied := range map[string][]string{
		"reader": {`["SET","a",1]`, `["DEL","a"]`, `["HSET","a","f",1]`, `["FLUSHDB"]`},
		"writer": {`["GET","a"]`, `["LPOP","a"]`, `["SET","a",1,"GET"]`},
		"shop":   {`["MSET","a",1,"b",1]`, `["COPY","b","a"]`, `["HGETALL","b"]`, `["EVAL","return 1",1,"b"]`, `["SCRIPT","FLUSH"]`, `["FLUSHDB"]`, `["FLUSHALL"]`},
	} {
		for _, body := range denied {
			wantResponse(t, ask(s, "POST", commandPath, body, as(name)), 403, "forbidden")
		}
	}
	wantResponse(t, ask(s, "POST", commandPath, `["EXISTS","a","b"]`, as("reader")), 200, `{"result":0}`)
}

func TestCommandReportsUnknownOutcomes(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.Fail = func(_ context.Context, op *kv.Op) error {
		return map[string]error{"lost": errUnavailableForTest, "unsent": node.ErrNotReady}[string(op.Key)]
	}
	s := f.serve(t, Config{})
	for body, unknown := range map[string]bool{
		`["GET","lost"]`: false, `["INCR","unsent"]`: false, `["INCR","lost"]`: true,
		`["MSET","a",1,"unsent",1]`: false, // It is atomic, so it has not set a.
	} {
		if w := ask(s, "POST", commandPath, body); w.Code != 503 || strings.Contains(w.Body.String(), `"applied":"unknown"`) != unknown {
			t.Errorf("command %s: got %d %s, want 503 (outcome unknown: %t)", body, w.Code, w.Body, unknown)
		}
	}
}

func TestCommandReadsAreBounded(t *testing.T) {
	t.Parallel()
	memory := budget.New(1 << 20)
	s := newFake(t).serve(t, Config{Memory: memory, Limits: Limits{Value: 32 << 10}})
	ask(s, "PUT", "/v1/kv/k", strings.Repeat("x", 32<<10))
	wantResponse(t, ask(s, "POST", commandPath, `["MGET"`+strings.Repeat(`,"k"`, 1000)+`]`), 413, "name fewer keys")
	wantResponse(t, ask(s, "POST", commandPath, `["MGET","k","k"]`), 200, `x","x`)
	ask(s, "PUT", "/v1/kv/h?type=hash", `{"f":"`+strings.Repeat("x", 1000)+`"}`)
	wantResponse(t, ask(s, "POST", commandPath, `["HMGET","h"`+strings.Repeat(`,"f"`, 1000)+`]`), 413, "the reply has")
	if !memory.TryAcquire(memory.Size()) {
		t.Error("memory was not released")
	}
}
