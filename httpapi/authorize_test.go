package httpapi

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
)

func basicHeader(user, password string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

func TestTokenIsAcceptedAsTheBasicPassword(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "admin admin", "reader read", "cache read write")})
	const heap = profilePrefix + "heap"
	for _, c := range []struct {
		user, password string
		method, path   string
		want           int
		detail         string
	}{
		{"default", clusterToken, "PUT", "/v1/kv/a", 201, ""},
		{"cache", tokenOf("cache"), "PUT", "/v1/kv/b", 201, ""},
		{"default", tokenOf("cache"), "GET", "/v1/keys", 200, ""},
		{"", tokenOf("reader"), "GET", "/metrics", 200, ""},
		{"reader", tokenOf("reader"), "PUT", "/v1/kv/c", 403, "write permission"},
		{"admin", tokenOf("reader"), "GET", "/v1/keys", 401, "user name"},
		{"cluster token", clusterToken, "GET", "/v1/keys", 401, "user name"},
		{"default", tokenOf("unknown"), "GET", "/v1/keys", 401, "invalid token"},
		{clusterToken, "", "GET", "/v1/keys", 401, "invalid token"},
		{"anyone", tokenOf("admin"), "GET", heap, 200, ""},
		{"", tokenOf("reader"), "GET", heap, 403, "admin permission"},
		{"", tokenOf("unknown"), "GET", heap, 401, "invalid token"},
	} {
		w := ask(s, c.method, c.path, "", basicHeader(c.user, c.password))
		if w.Code != c.want || !strings.Contains(w.Body.String(), c.detail) {
			t.Errorf("%s %s as %q: got %d %.200q, want %d with %q", c.method, c.path, c.user, w.Code, w.Body, c.want, c.detail)
		}
		if challenge := header(w, "WWW-Authenticate"); strings.Contains(challenge, "Basic") {
			t.Errorf("%s %s as %q: the challenge is %q", c.method, c.path, c.user, challenge)
		}
	}
}

func TestBasicPasswordDoesNotAdmitWritesFromOtherOrigins(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{Accepts: only(clusterToken)})
	w := ask(s, "PUT", "/v1/kv/k", "v", basicHeader("default", clusterToken), "Sec-Fetch-Site: cross-site")
	if w.Code != http.StatusForbidden || len(f.Entries) > 0 {
		t.Errorf("got %d %s and %d entries, want 403 and none", w.Code, w.Body, len(f.Entries))
	}
}

func TestSeveralSpacesMayFollowTheScheme(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken)})
	for line, want := range map[string]int{
		"Authorization: Bearer  " + clusterToken:                                       200,
		"Authorization: bearer     " + clusterToken:                                    200,
		strings.Replace(basicHeader("default", clusterToken), "Basic ", "Basic   ", 1): 200,
		strings.Replace(basicHeader("nobody", clusterToken), "Basic ", "Basic   ", 1):  401,
		"Authorization: Bearer  x " + clusterToken:                                     401,
		"Authorization: Bearer" + clusterToken:                                         401,
		"Authorization: Bearer   ":                                                     401,
	} {
		if w := ask(s, "GET", "/v1/keys", "", line); w.Code != want {
			t.Errorf("%q: got %d %s, want %d", line, w.Code, w.Body, want)
		}
	}
}
