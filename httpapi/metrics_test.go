package httpapi

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node"
)

// A client must not be able to create label values.
func TestMetricsCountRequestsByRouteMethodAndCode(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Software: "v1"})
	ask(s, "PUT", "/v1/kv/secret", "v")
	ask(s, "GET", "/v1/kv/secret", "")
	ask(s, "GET", "/v1/kv/none", "")
	ask(s, "GET", "/get/secret", "")
	ask(s, "BREW", "/v1/kv/secret", "")
	ask(s, "GET", "/made/up", "")
	got := ask(s, "GET", "/metrics", "").Body.String()
	for _, line := range []string{
		`thunderdb_http_requests_total{code="201",method="PUT",route="/v1/kv/{key}"} 1`,
		`thunderdb_http_requests_total{code="200",method="GET",route="/v1/kv/{key}"} 1`,
		`thunderdb_http_requests_total{code="404",method="GET",route="/v1/kv/{key}"} 1`,
		`thunderdb_http_requests_total{code="405",method="other",route="/v1/kv/{key}"} 1`,
		`thunderdb_http_requests_total{code="200",method="GET",route="/get/{key}"} 1`,
		`thunderdb_http_requests_total{code="404",method="GET",route="none"} 1`,
		`thunderdb_http_request_duration_seconds_count{method="GET",route="/v1/kv/{key}"} 2`,
		`thunderdb_http_requests_in_flight 1`, `thunderdb_build_info{version="v1"} 1`,
	} {
		if !strings.Contains(got, line+"\n") {
			t.Errorf("GET /metrics lacks the line %s", line)
		}
	}
	for _, secret := range []string{"secret", "BREW", "made"} {
		if strings.Contains(got, secret) {
			t.Errorf("GET /metrics contains %q, want no text that a client chose", secret)
		}
	}
}

func TestHeaderValueCannotInjectAnotherHeader(t *testing.T) {
	t.Parallel()
	if got := string(appendLine(nil, "A", "b\r\nC: d\x7f\té")); got != "A: b  C: d  é\r\n" {
		t.Errorf("appendLine = %q, want one line with spaces in place of the control characters", got)
	}
}

func TestAbandonedRequestIsNoServerError(t *testing.T) {
	t.Parallel()
	for code, cause := range map[string]error{"499": context.Canceled, "503": node.ErrNotReady} {
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		f := newFake(t)
		f.list = func(node.ListRequest) error {
			leave()
			return cause
		}
		s := f.serve(t, Config{})
		s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/v1/export", nil))
		want := `{code="` + code + `",method="GET",route="/v1/export"} 1`
		if !strings.Contains(ask(s, "GET", "/metrics", "").Body.String(), want) {
			t.Errorf("after an export failed with %v, GET /metrics lacks %s", cause, want)
		}
	}
}
