package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/auth"
)

// only returns a Config.Accepts that takes one token.
func only(token string) func(string) bool {
	return func(shown string) bool { return shown == token }
}

func TestOnlyPublicRoutesAnswerWithoutAValidToken(t *testing.T) {
	t.Parallel()
	const token = "correct-horse-battery"
	f := newFake(t)
	s := f.serve(t, Config{Accepts: only(token)})
	ask := func(method, path, authorization string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, path, strings.NewReader(`{"a":"b"}`))
		if authorization != "" {
			r.Header.Set("Authorization", authorization)
		}
		w := newRecorder()
		s.ServeHTTP(w, r)
		return w
	}
	for _, shown := range []string{"", "Bearer", "Bearer ", "Bearer " + token + "x", "Bearer " + token[1:], "Basic " + token, token} {
		for _, asked := range [][2]string{
			{"GET", "/v1/kv/k"}, {"PUT", "/v1/kv/k"}, {"DELETE", "/v1/kv/k"}, {"GET", "/v1/keys"}, {"POST", "/v1/batch"},
			{"POST", "/v1/bulk"}, {"GET", "/v1/export"}, {"GET", "/v1/explain/k"}, {"GET", "/v1/cluster"}, {"GET", "/v1/ring"},
			{"POST", "/v1/cluster/leave"}, {"POST", "/v1/cluster/forget/n2"}, {"GET", "/metrics"}, {"GET", "/get/k"},
			{"POST", "/put"}, {"DELETE", "/delete/k"}, {"POST", "/batch"}, {"GET", "/snapshot"}, {"GET", "/ping"},
			{"GET", "/none"}, {"GET", "/livez/../v1/cluster"}, {"GET", "//livez"},
		} {
			w := ask(asked[0], asked[1], shown)
			if w.Code != http.StatusUnauthorized || w.Header().Get("WWW-Authenticate") != "Bearer" ||
				!strings.Contains(w.Body.String(), `"code":"unauthorized"`) {
				t.Errorf("%s with Authorization %q: got %d %v %s, want 401 unauthorized with WWW-Authenticate: Bearer",
					asked, shown, w.Code, w.Header(), w.Body)
			}
		}
		for _, path := range []string{"/livez", "/readyz", "/startupz", "/", "/console/main.js"} {
			if w := ask("GET", path, shown); w.Code != http.StatusOK {
				t.Errorf("GET %s with Authorization %q: got %d %s, want 200", path, shown, w.Code, w.Body)
			}
		}
	}
	if len(f.Entries) > 0 {
		t.Errorf("unauthenticated requests wrote %d entries, want none", len(f.Entries))
	}
	for _, shown := range []string{"Bearer " + token, "bearer " + token} {
		if w := ask("PUT", "/v1/kv/k", shown); w.Code/100 != 2 {
			t.Errorf("PUT with Authorization %q: got %d %s, want 2xx", shown, w.Code, w.Body)
		}
	}
}

// This matches a node without authentication. A known client still gets its own permissions.
func TestUnknownTokensAreAnonymousWhileTokensAreOptional(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{
		Accepts: func(shown string) bool { return shown == "" || shown == clusterToken }, Clients: clientsOf(t, "reader read"),
	})
	for shown, want := range map[string]*auth.Grant{
		"": auth.Anonymous, "Bearer": auth.Anonymous, "Bearer unknown": auth.Anonymous, "Basic dTpw": auth.Anonymous,
		"Bearer " + clusterToken: auth.Cluster, "Bearer " + tokenOf("reader"): auth.Authenticate(s.accepts, s.clients, tokenOf("reader")),
	} {
		r := httptest.NewRequest(http.MethodPut, "/v1/kv/k", nil)
		r.Header.Set("Authorization", shown)
		if got, err := s.authorize(s.route(r), r.Header.Get("Authorization")); err != nil || got != want {
			t.Errorf("authorize with %q = %+v, %v; want %+v", shown, got, err, want)
		}
	}
}

func TestLogsOmitTheCredentialsOfARequestsURL(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	s := newFake(t).serve(t, Config{})
	s.logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Debug})
	s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "http://default:hunter2@localhost/v1/kv/a?r=1", nil))
	if got := log.String(); strings.Contains(got, "hunter2") || !strings.Contains(got, "/v1/kv/a?r=1") {
		t.Errorf("got %q, want the path and no password", got)
	}
}
