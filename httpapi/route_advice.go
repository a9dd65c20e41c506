package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// This file builds the errors for unknown paths and methods, and for Consul's listings. They suggest the request
// that the client probably meant.

const (
	// anyKey is the placeholder in a suggestion if the intended key is unknown.
	anyKey = "{key}"
	// maxEchoedKey is the maximum length of a key that is quoted in a suggestion.
	maxEchoedKey = 128
)

// noRouteError returns the error for a path that no route has.
func noRouteError(routes []route, r *http.Request) error {
	path := withoutVersion(r.URL.EscapedPath())
	advice := keyAdvice(r.Method, guessKey(path))
	if meant := similarRoute(routes, path); meant != nil {
		advice = "try " + meant.request(r.Method)
	}
	return validate.Errorf(client.ErrNoRoute, "%s: %s; GET /v1/openapi.yaml lists all routes", client.ErrNoRoute, advice)
}

// methodError returns the error for a method that the route lacks.
func methodError(to *route, r *http.Request) error {
	advice := "try " + to.request(r.Method)
	switch {
	case to.prefix == keyPrefix:
		advice = keyAdvice(r.Method, strings.TrimPrefix(r.URL.EscapedPath(), keyPrefix))
	case to.path == "/", to.path == "/v1/keys":
		advice = keyAdvice(r.Method, anyKey)
	}
	return validate.Errorf(client.ErrMethod, "%s: %s; this path allows %s", client.ErrMethod, advice, to.methods.allow()[0])
}

// withListingAdvice returns the error of a request for a key. If that is a listing in Consul, whose path is the
// same, the error names the listing here.
func withListingAdvice(f failure, r *http.Request) error {
	if r.URL.RawQuery == "" || !isRead(r.Method) {
		return f.err
	}
	query := r.URL.Query()
	code, _ := f.classify()
	noSuchKey := code.Status == http.StatusNotFound || len(f.key) == 0
	asksForListing := query.Has("recurse") || query.Has("keys")
	if !noSuchKey || !asksForListing {
		return f.err
	}
	listing := url.Values{"prefix": {string(f.key)}, "db": query["db"], "separator": query["separator"], "reverse": query["reverse"]}
	if !query.Has("keys") {
		listing.Set("values", "true")
	}
	return fmt.Errorf("%w: this path reads one key, and ignores recurse and keys; to list keys, use GET /v1/keys?%s", f.err, listing.Encode())
}

// withoutVersion removes the leading slash of a path, and segments such as api/v1.
func withoutVersion(path string) string {
	path = strings.TrimLeft(path, "/")
	for _, segment := range []string{"api/", "v1/", "v2/", "v3/"} {
		path = strings.TrimPrefix(path, segment)
	}
	return path
}

// similarRoute returns the route that the client probably meant, or nil. It ignores version prefixes, and
// recognizes the paths of other systems, such as /healthz.
func similarRoute(routes []route, path string) *route {
	synonyms := map[string]string{
		"health": "readyz", "healthz": "readyz", "ready": "readyz",
		"status": "cluster", "members": "cluster", "nodes": "cluster",
		"leave": "cluster/leave", "import": "bulk", "list": "keys", "ui": "", "console": "",
		"debug/pprof": "debug/pprof/",
	}
	path = strings.ToLower(strings.TrimRight(path, "/"))
	if synonym, ok := synonyms[path]; ok {
		path = synonym
	}
	for i := range routes {
		rt := &routes[i]
		if rt.methods == nil || rt.prefix == keyPrefix {
			continue
		}
		lacksArgument := strings.HasPrefix(rt.prefix, "/v1/") && withoutVersion(rt.prefix) == path+"/"
		if lacksArgument || withoutVersion(rt.path) == path {
			return rt
		}
	}
	return nil
}

// guessKey returns the part of a path that may be meant as a key.
func guessKey(path string) string {
	switch first, rest, _ := strings.Cut(path, "/"); strings.ToLower(first) {
	case "kv", "key", "keys", "get", "set", "put", "delete":
		return rest
	case "cluster":
		return anyKey
	}
	return path
}

// keyAdvice suggests the /v1/kv/ request that best matches method. key must be percent-encoded.
func keyAdvice(method, key string) string {
	if len(key) > maxEchoedKey {
		key = anyKey
	}
	path := keyPrefix + cmp.Or(key, anyKey)
	switch method {
	case http.MethodPost, http.MethodPut:
		return fmt.Sprintf("to store a value, use PUT %s (curl -X PUT)", path)
	case http.MethodPatch:
		return "to change a value, use PATCH " + path
	case http.MethodDelete:
		return "to delete a key, use DELETE " + path
	}
	return "to read a key, use GET " + path
}

// request formats an example request for the route, such as "GET /v1/ring". It uses the preferred method if the
// route supports it.
func (rt *route) request(preferred string) string {
	for _, method := range []string{preferred, http.MethodGet, http.MethodPost, http.MethodDelete} {
		if _, ok := rt.methods[method]; ok {
			return method + " " + rt.path
		}
	}
	return rt.path
}
