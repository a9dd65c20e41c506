package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// tokenOf returns the token of a client in tests.
func tokenOf(name string) string { return strings.Repeat("t", auth.MinToken) + name }

// clientsOf returns a table of clients. Each line has a client's name and its permissions.
func clientsOf(t *testing.T, lines ...string) *Clients {
	t.Helper()
	var text strings.Builder
	for _, line := range lines {
		name, rights, _ := strings.Cut(line, " ")
		fmt.Fprintf(&text, "%s sha256:%x %s\n", name, sha256.Sum256([]byte(tokenOf(name))), rights)
	}
	clients := new(Clients)
	if err := clients.Set([]byte(text.String())); err != nil {
		t.Fatal(err)
	}
	return clients
}

const clusterToken = "correct-horse-battery"

func as(name string) string { return "Authorization: Bearer " + tokenOf(name) }

// obedient returns a fake on which Leave, Forget and SetReplicas succeed.
func obedient(t *testing.T) *fake {
	f := newFake(t)
	f.leave = func() error { return nil }
	f.forget = func(string, bool) error { return nil }
	f.copies = func(int) error { return nil }
	return f
}

// each calls test for every method of every route that requires a token. It uses name as the path's parameter.
func each(s *Server, name string, test func(method string, rt *route, path string)) {
	for i := range s.routes {
		rt := &s.routes[i]
		path, _, _ := strings.Cut(rt.path, "{")
		switch {
		case path == "/v1/cluster/layout/": // It accepts only the names of layouts.
			path += "grouped"
		case rt.prefix != "":
			path += name
		}
		for method := range rt.methods {
			if !rt.public {
				test(method, rt, path)
			}
		}
	}
}

func TestEachRouteAdmitsOnlyClientsWithItsPermission(t *testing.T) {
	t.Parallel()
	const all = "read write admin metrics"
	want := map[string]string{
		"GET /v1/kv/{key}": "read", "HEAD /v1/kv/{key}": "read", "PUT /v1/kv/{key}": "write", "PATCH /v1/kv/{key}": "write",
		"DELETE /v1/kv/{key}": "write",
		"GET /v1/keys":        "read", "HEAD /v1/keys": "read", "POST /v1/batch": "read write", "POST /v1/bulk": "write", "POST /v1/bulk/check": "write",
		"DELETE /v1/keys": "", // needs both read and write, because its cursor reveals a key
		"GET /v1/export":  "read", "GET /v1/explain/{key}": "read", "HEAD /v1/explain/{key}": "read",
		"GET /v1/watch": "read", "POST /v1/command/check": "read write",
		"GET /v1/top": "read admin", "HEAD /v1/top": "read admin", "GET /v1/slowlog": "admin", "HEAD /v1/slowlog": "admin",
		"GET /v1/cluster": all, "HEAD /v1/cluster": all, "GET /v1/ring": all, "HEAD /v1/ring": all,
		"GET /v1/whoami": all, "HEAD /v1/whoami": all, "POST /v1/command": "read write", "POST /v1/txn": "read write",
		"POST /v1/cluster/leave": "admin", "POST /v1/cluster/recover": "admin", "POST /v1/cluster/forget/{name}": "admin",
		"GET /v1/cluster/replicas/{n}": all, "POST /v1/cluster/replicas/{n}": "admin",
		"GET /v1/cluster/layout/{name}": all, "POST /v1/cluster/layout/{name}": "admin", "GET /v1/cluster/plan": all, "HEAD /v1/cluster/plan": all,
		"GET /v1/imports": "", "POST /v1/imports": "", // need both read and write, as an import does
		"GET /metrics": all, "HEAD /metrics": all, "POST /v1/cluster/cancel": "admin",
		"GET /debug/pprof/": "admin", "GET /debug/pprof/{profile}": "admin",
		"GET /get/{key}": "read", "HEAD /get/{key}": "read", "POST /put": "write", "DELETE /delete/{key}": "write",
		"POST /batch": "write", "GET /snapshot": "read", "GET /ping": all, "HEAD /ping": all, "OPTIONS /ping": all,
	}
	s := obedient(t).serve(t, Config{
		Accepts: only(clusterToken), Clients: clientsOf(t, "read read", "write write", "admin admin", "metrics metrics"),
	})
	each(s, "3", func(method string, rt *route, path string) {
		what := method + " " + rt.path
		var may []string
		for _, right := range strings.Fields(all) {
			switch w := ask(s, method, path, "", as(right)); {
			case w.Code == http.StatusUnauthorized:
				t.Errorf("%s with a known token: got 401 %s, want it authenticated", what, w.Body)
			case w.Code != http.StatusForbidden:
				may = append(may, right)
			case !strings.Contains(w.Body.String(), `"code":"forbidden"`) || !strings.Contains(w.Body.String(), "client "+right+" lacks the "):
				t.Errorf("%s as %s: got %s, want a forbidden error that names the client and the missing permission", what, right, w.Body)
			}
		}
		if got := strings.Join(may, " "); got != want[what] {
			t.Errorf("%s is open to %q, want %q", what, got, want[what])
		}
		if w := ask(s, method, path, "", "Authorization: Bearer "+clusterToken); w.Code == http.StatusForbidden {
			t.Errorf("%s with the cluster token: got 403 %s, want it allowed", what, w.Body)
		}
	})
}

func TestNoRouteReachesKeysOutsideTheTokensPrefix(t *testing.T) {
	t.Parallel()
	bodies := map[string]string{ // for every route that takes a body
		"/v1/kv/{key}": "x", "/v1/bulk": "other/k x\n", "/v1/bulk/check": "other/k x\n", "/v1/command": `["MGET","mine/k","other/k"]`,
		"/v1/command/check": `["DEL","mine/k","other/k"]`,
		"/v1/batch":         `[{"op":"get","key":"mine/k"},{"op":"get","key_b64":"b3RoZXIvaw=="}]`,
		"/v1/txn":           `{"then":[{"op":"get","key":"mine/k"}],"else":[{"op":"get","key":"other/k"}]}`,
		"/put":              `{"other/k":"x"}`, "/batch": `{"mine/k":"x","other/k":"x"}`,
		"/v1/cluster/leave": "", "/v1/cluster/recover": "", "/v1/cluster/forget/{name}": "", "/v1/cluster/replicas/{n}": "",
		"/v1/cluster/layout/{name}": "", "/v1/cluster/cancel": "", "/v1/cluster/plan": "", "/v1/imports": "{}",
	}
	f := obedient(t)
	f.do = func(_ context.Context, op *kv.Op) error {
		t.Errorf("%s %q reached the node, want it refused first", op.Verb, op.Key)
		return nil
	}
	f.list = func(req node.ListRequest) error {
		t.Errorf("a listing of %q reached the node, want it refused first", req.Prefix)
		return nil
	}
	s := f.serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "shop read write admin prefix=mine/")})
	for _, key := range []string{"other/k", "other%2Fk", "mine", "Mine/k", "%2Fmine/k", "mine%252Fk"} {
		each(s, key, func(method string, rt *route, path string) {
			body, known := bodies[rt.path]
			if !known && (method == http.MethodPost || method == http.MethodPut) {
				t.Errorf("%s %s is missing from bodies; add a body that names a key outside the prefix, if it can", method, rt.path)
			}
			for _, query := range []string{"", "?prefix=", "?prefix=min", "?prefix=other/&prefix=mine/", "?scope=cluster"} {
				w := ask(s, method, path+query, body, as("shop"), "Content-Type: text/plain")
				name, _, _ := strings.Cut(strings.TrimPrefix(query, "?"), "=")
				writes := method != http.MethodGet && method != http.MethodHead
				misplaced := writes && name != "" && !slices.Contains(rt.methods[method].params, name)
				repeated := strings.Contains(w.Body.String(), "prefix is given twice")
				if (misplaced || repeated) && w.Code == http.StatusBadRequest {
					continue // refused before its keys were read
				}
				filters := rt.path == "/v1/top" || rt.path == "/v1/slowlog" // package top tests what they leave out
				aboutKeys := rt.methods[method].needs&(auth.Read|auth.Write) != 0 && !filters
				if told := strings.Contains(w.Body.String(), `client shop may only `); told != aboutKeys {
					t.Errorf("%s %s: got %d %s, want refused for its prefix = %t", method, path+query, w.Code, w.Body, aboutKeys)
				}
			}
		})
	}
}

func TestBackupReceiptsNeedPermissionToReadAllKeys(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "shop read write prefix=mine/", "reader read")})
	// The reader is admitted, but has neither a receipt to continue from nor a ticket to save.
	for action, admitted := range map[backupproto.Action]int{
		backupproto.Start: http.StatusOK, backupproto.Continue: http.StatusGone, backupproto.Save: http.StatusBadRequest,
	} {
		header := backupproto.ReceiptHeader + ": " + backupproto.ReceiptRequest{Action: action, ID: 1}.String()
		for name, want := range map[string]int{"shop": http.StatusForbidden, "reader": admitted} {
			if w := ask(s, "GET", "/v1/export?prefix=mine/", "", as(name), header); w.Code != want {
				t.Errorf("%s as %s: got %d %s, want %d", header, name, w.Code, w.Body, want)
			}
		}
	}
}

func TestClientCanReadAndWriteWithinItsPrefix(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "shop read write prefix=a%20b%25/", "reader read")})
	if w := ask(s, "PUT", "/v1/kv/other", "x", "Authorization: Bearer "+clusterToken); w.Code != http.StatusCreated {
		t.Fatalf("PUT with the cluster token: got %d, want 201", w.Code)
	}
	for _, asked := range []struct {
		method, target, body string
		code                 int
		says                 string
	}{
		{"PUT", "/v1/kv/a%20b%25/1", "x", http.StatusCreated, ""},
		{"PUT", "/v1/kv/%61%20b%25%2F2", "x", http.StatusCreated, ""},
		{"POST", "/v1/batch", `[{"op":"get","key":"a b%/1"}]`, http.StatusOK, `"value":"x"`},
		{"POST", "/v1/bulk", `{"key":"other","value":"y"}` + "\n" + `{"key":"a b%/3","value":"x"}`, http.StatusOK, `"read":2,"stored":1,"failed":1`},
		{"GET", "/v1/keys?prefix=a%20b%25/", "", http.StatusOK, `"key":"a b%/3"`},
		{"GET", "/v1/export?prefix=a%20b%25/3", "", http.StatusOK, `{"key":"a b%/3","value":"x"`},
		{"GET", "/v1/explain/a%20b%25/3", "", http.StatusOK, `"owner"`},
		{"POST", "/put", `{"a b%/4":"x"}`, http.StatusOK, ""},
		{"GET", "/get/a%20b%25/4", "", http.StatusOK, `"x"`},
	} {
		w := ask(s, asked.method, asked.target, asked.body, as("shop"), "Content-Type: application/x-ndjson")
		if w.Code != asked.code || !strings.Contains(w.Body.String(), asked.says) {
			t.Errorf("%s %s: got %d %s, want %d with %q", asked.method, asked.target, w.Code, w.Body, asked.code, asked.says)
		}
	}
	if got := string(f.Entries["other"].Value); got != "x" {
		t.Errorf("the key outside the prefix is %q, want it to remain x", got)
	}
	w := ask(s, "POST", "/v1/batch", `[{"op":"get","key":"other"},{"op":"delete","key":"other"}]`, as("reader"))
	if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "element 1: client reader lacks the write permission") {
		t.Errorf("batch with a delete as reader: got %d %s, want 403 because element 1 needs the write permission", w.Code, w.Body)
	}
}

func TestWhoAmIReturnsTheClientsNameAndPermissions(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "shop read write prefix=a%20b%FF/", "grafana metrics")})
	for shown, want := range map[string]string{
		tokenOf("shop"):    `{"client":"shop","rights":["metrics","read","write"],"prefix_b64":"YSBi/y8="}`,
		tokenOf("grafana"): `{"client":"grafana","rights":["metrics"]}`,
		clusterToken:       `{"client":"cluster token","rights":["metrics","read","write","admin"]}`,
	} {
		if w := ask(s, "GET", "/v1/whoami", "", "Authorization: Bearer "+shown); w.Body.String() != want+"\n" {
			t.Errorf("GET /v1/whoami: got %d %s, want %s", w.Code, w.Body, want)
		}
	}
}

// A refused change is not logged, but one with an unknown outcome is.
func TestClusterChangesAreLoggedWithClientAndAddress(t *testing.T) {
	t.Parallel()
	f := obedient(t)
	var log bytes.Buffer
	s, err := New(Config{Accepts: only(clusterToken), Clients: clientsOf(t, "ops admin")}, f,
		hclog.New(&hclog.LoggerOptions{Output: &log}), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	each(s, "3", func(method string, rt *route, path string) {
		if slices.Contains(rt.methods[method].params, "force") {
			path += "?force=true"
		}
		for by, shown := range map[string]string{"client=ops": tokenOf("ops"), `client="cluster token"`: clusterToken} {
			log.Reset()
			ask(s, method, path, "", "Authorization: Bearer "+shown)
			want := rt.methods[method].needs == auth.Admin && method != http.MethodGet
			said := log.String()
			if got := strings.Contains(said, by+" remote=192.0.2.1:1234 method="+method); got != want || strings.Contains(said, shown) {
				t.Errorf("%s %s logged %q, want client and address logged = %t, and never the token", method, path, said, want)
			}
		}
	})
	log.Reset()
	f.forget = func(string, bool) error { return node.ErrMemberUp }
	ask(s, "POST", "/v1/cluster/forget/n2", "", as("ops"))
	if log.Len() > 0 {
		t.Errorf("a refused forget logged %q, want nothing", &log)
	}
	f.forget = func(string, bool) error { return context.DeadlineExceeded }
	ask(s, "POST", "/v1/cluster/forget/n2", "", as("ops"))
	if !strings.Contains(log.String(), "may have changed the cluster: client=ops") {
		t.Errorf("a forget that timed out logged %q, want that ops may have changed the cluster", &log)
	}
}

func TestOnlyAdminsLoadVersions(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "app write", "op write admin")})
	for _, tt := range []struct {
		who, header string
		want        int
	}{{"op", "If-None-Match: *", 200}, {"app", "If-None-Match: *", 403}, {"op", "Accept: */*", 400}} {
		if w := ask(s, "POST", "/v1/bulk?versions=true", "a 1", as(tt.who), tt.header, "Content-Type: text/plain"); w.Code != tt.want {
			t.Errorf("import of versions as %s with %s: got %d %s, want %d", tt.who, tt.header, w.Code, w.Body, tt.want)
		}
	}
}
