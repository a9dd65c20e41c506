package client_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestListingIsRetriedOnlyIfItsJSONWasTruncated(t *testing.T) {
	t.Parallel()
	const whole = `{"keys":[{"key":"a"}],"complete":true}`
	for name, tc := range map[string]struct {
		first, second string
		hasLength     bool
		wantRequests  int32
		wantErr       string // "" for none
	}{
		"whole":                 {first: whole, wantRequests: 1},
		"truncated once":        {first: `{"cursor":"stale","keys":[{"key":"b"}`, second: whole, wantRequests: 2},
		"truncated twice":       {first: `{"keys":[`, second: ``, wantRequests: 2, wantErr: "truncated"},
		"invalid with a length": {first: `{"keys":[`, hasLength: true, wantRequests: 1, wantErr: "decode /v1/keys"},
		"of another type":       {first: `{"keys":7}`, wantRequests: 1, wantErr: "decode /v1/keys"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			node := transport(func(r *http.Request) (*http.Response, error) {
				body := tc.first
				if requests.Add(1) > 1 {
					body = tc.second
				}
				resp := answer(r, http.StatusOK, "Content-Type", "application/json")
				resp.Body = io.NopCloser(strings.NewReader(body))
				resp.ContentLength = -1
				if tc.hasLength {
					resp.ContentLength = int64(len(body))
				}
				return resp, nil
			})
			c := newClient(t, client.Options{Tries: 2, HTTP: &http.Client{Transport: node}})

			page, err := c.KeyPage(t.Context(), "", "", 10)
			if got := requests.Load(); got != tc.wantRequests {
				t.Errorf("sent %d requests, want %d", got, tc.wantRequests)
			}
			if tc.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
					t.Errorf("error = %v, want one with %q", err, tc.wantErr)
				}
				if got, want := errors.Is(err, io.ErrUnexpectedEOF), tc.wantErr == "truncated"; got != want {
					t.Errorf("errors.Is(%v, io.ErrUnexpectedEOF) = %t, want %t", err, got, want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if len(page.Keys) != 1 || page.Keys[0].Key != "a" || page.Cursor != "" {
				t.Errorf("page = %+v, want only the key a", page)
			}
		})
	}
}
