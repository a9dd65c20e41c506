package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// description returns the parsed and validated openapi.yaml.
var description = sync.OnceValue(func() *openapi3.T {
	openapi3filter.RegisterBodyDecoder("application/x-ndjson", openapi3filter.JSONBodyDecoder) // line by line: see checkDescribed
	doc, err := openapi3.NewLoader().LoadFromData(openAPI)
	if err == nil {
		err = doc.Validate(context.Background())
	}
	if err != nil {
		panic(fmt.Sprintf("openapi.yaml: %v", err))
	}
	return doc
})

// checkDescribed returns an error unless openapi.yaml describes the response and, if it succeeded, the request. ask
// calls it for every request.
func checkDescribed(s *Server, r *http.Request, body string, w *httptest.ResponseRecorder) error {
	to := s.route(r)
	item := description().Paths.Value(to.path)
	if item == nil || item.GetOperation(r.Method) == nil {
		return nil // See TestOpenAPIDescribesExactlyTheServedRoutes.
	}
	_, name, _ := strings.Cut(strings.TrimSuffix(to.path, "}"), "{")
	in := &openapi3filter.RequestValidationInput{
		Request:    r,
		PathParams: map[string]string{name: strings.TrimPrefix(r.URL.Path, to.prefix)},
		Route:      &routers.Route{Spec: description(), Path: to.path, PathItem: item, Method: r.Method, Operation: item.GetOperation(r.Method)},
		Options:    &openapi3filter.Options{IncludeResponseStatus: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	if w.Code < 300 {
		if takes := in.Route.Operation.RequestBody; takes != nil && len(takes.Value.Content) == 1 {
			for mediaType := range takes.Value.Content { // A route with one media type ignores Content-Type.
				r.Header.Set("Content-Type", mediaType)
			}
		}
		body = strings.TrimPrefix(body, charset.Mark)
		if to.path == "/put" || to.path == "/batch" {
			body = withoutRepeatedNames(body)
		}
		r.Body = io.NopCloser(strings.NewReader(body))
		if err := openapi3filter.ValidateRequest(r.Context(), in); err != nil {
			return fmt.Errorf("the request: %w", err)
		}
	}
	header := http.Header{}
	for name, values := range w.Header() {
		header[http.CanonicalHeaderKey(name)] = values
	}
	documents := [][]byte{w.Body.Bytes()}
	if header.Get("Content-Type") == "application/x-ndjson" {
		documents = slices.Collect(bytes.Lines(w.Body.Bytes()))
		if n := len(documents); n > 4 { // each check takes a millisecond
			documents = [][]byte{documents[0], documents[n-1]}
		}
	}
	for _, body := range documents {
		out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: w.Code, Header: header, Options: in.Options}
		if err := openapi3filter.ValidateResponse(r.Context(), out.SetBodyBytes(body)); err != nil {
			return fmt.Errorf("the answer: %w", err)
		}
	}
	return nil
}

// withoutRepeatedNames keeps the last member of each name in a JSON object. The legacy routes accept
// repeated names, which the validator cannot decode from Go 1.27.
func withoutRepeatedNames(object string) string {
	var members map[string]json.RawMessage
	if json.Unmarshal([]byte(object), &members) != nil {
		return object
	}
	unique, _ := json.Marshal(members) // They have just been decoded.
	return string(unique)
}

// The description of GET covers HEAD and OPTIONS.
func TestOpenAPIDescribesExactlyTheServedRoutes(t *testing.T) {
	t.Parallel()
	var routed, described []string
	for _, rt := range newFake(t).serve(t, Config{}).routes {
		for method := range rt.methods {
			if method != http.MethodHead && method != http.MethodOptions {
				routed = append(routed, method+" "+rt.path)
			}
		}
	}
	for path, item := range description().Paths.Map() {
		for method := range item.Operations() {
			described = append(described, method+" "+path)
		}
	}
	slices.Sort(routed)
	slices.Sort(described)
	if !slices.Equal(routed, described) {
		t.Errorf("the routes are\n%s\nand openapi.yaml has\n%s", strings.Join(routed, "\n"), strings.Join(described, "\n"))
	}
}

func TestOpenAPISchemasMatchTheClientsTypesAndErrorCodes(t *testing.T) {
	t.Parallel()
	schemas := description().Components.Schemas
	for _, doc := range []any{
		client.BatchOp{}, client.BatchResult{}, client.BulkLine{}, client.Cancellation{}, client.Change{}, client.Cluster{}, client.Explanation{},
		client.Fault{}, client.Identity{}, client.KeyInfo{}, client.KeyPage{}, client.Member{}, client.Patch{}, client.Problem{},
		client.LayoutPlan{}, client.Record{}, client.Replica{}, client.ReplicasPlan{}, client.Ring{}, client.RingMember{},
	} {
		kind := reflect.TypeOf(doc)
		schema := schemas[kind.Name()]
		if schema == nil {
			t.Errorf("%s has no schema", kind.Name())
			continue
		}
		var want, got []string
		for i := range kind.NumField() {
			name, _, _ := strings.Cut(kind.Field(i).Tag.Get("json"), ",")
			want = append(want, name)
		}
		for name := range schema.Value.Properties {
			got = append(got, name)
		}
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s has the fields %q, but its schema has %q", kind.Name(), want, got)
		}
	}
	var codes []any
	for _, code := range client.Codes() {
		codes = append(codes, code.Name)
	}
	if got := schemas["Problem"].Value.Properties["code"].Value.Enum; !slices.Equal(got, codes) {
		t.Errorf("client.Codes = %q, but openapi.yaml has %q", codes, got)
	}
}

func TestOpenAPIIsServedWithoutAToken(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken)})
	w := ask(s, "GET", "/v1/openapi.yaml", "")
	if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "openapi: 3.1") || header(w, "Content-Type") != "application/yaml" {
		t.Errorf("GET /v1/openapi.yaml: got %d %v, want 200 with OpenAPI 3.1 as application/yaml", w.Code, w.Header())
	}
}

// Generated clients apply a default response to successes too, and would decode a stored JSON document as an error.
func TestErrorsAreDescribedOnlyForErrorStatuses(t *testing.T) {
	t.Parallel()
	for path, item := range description().Paths.Map() {
		for method, operation := range item.Operations() {
			if operation.Responses.Default() != nil {
				t.Errorf("%s %s has a default response; use 4XX and 5XX", method, path)
			}
		}
	}
}
