package backup

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Not parallel, because S3 is configured through the environment.
func TestStalledS3RequestsTimeOut(t *testing.T) {
	var sendHeaders atomic.Bool
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if sendHeaders.Load() && r.Method == http.MethodGet {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Length", "100")
			w.(http.Flusher).Flush()
		}
		<-r.Context().Done()
	}))
	defer srv.Close()
	t.Setenv("AWS_ENDPOINT_URL_S3", srv.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for _, region := range []string{"", "local"} { // without a region, the location lookup stalls
		t.Setenv("AWS_REGION", region)
		at, err := Open("s3://bucket")
		must(t, err)
		at.(*s3).stall = 20 * time.Millisecond
		for _, headers := range []bool{false, true} {
			sendHeaders.Store(headers)
			_, list := at.List(t.Context())
			_, get := at.Get(t.Context(), "f")
			for op, err := range map[string]error{"list": list, "get": get, "put": at.Put(t.Context(), "f", []byte("x"))} {
				if !errors.Is(err, errStalled) {
					t.Errorf("%s, region %q, headers %t: %v", op, region, headers, err)
				}
			}
		}
	}
}

// slowLink echoes the request body and transfers one byte per second in each direction.
type slowLink struct{ io.Reader }

func (l slowLink) Read(p []byte) (int, error) {
	time.Sleep(time.Second) // simulated by synctest
	return l.Reader.Read(p[:1])
}

func (slowLink) RoundTrip(r *http.Request) (*http.Response, error) {
	echo := httptest.NewRecorder()
	_, err := io.Copy(echo, slowLink{r.Body})
	return &http.Response{Body: io.NopCloser(slowLink{echo.Body})}, err
}

func TestSlowTransferIsNotAStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		must(t, withStallTimeout(t.Context(), 3*time.Second, func(ctx context.Context) error {
			r := httptest.NewRequestWithContext(ctx, http.MethodPut, "/", strings.NewReader("0123456789"))
			resp, err := progressTransport{slowLink{}}.RoundTrip(r)
			must(t, err)
			_, err = io.ReadAll(resp.Body)
			return errors.Join(err, ctx.Err())
		}))
	})
}
