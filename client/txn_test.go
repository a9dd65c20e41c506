package client_test

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestTxnIsNotRetriedAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]http.HandlerFunc{
		"connection closed": hangUp,
		"truncated":         breakOff,
		"unknown":           func(w http.ResponseWriter, _ *http.Request) { refuse(w, "unavailable", "unknown") },
	} {
		var requests atomic.Int32
		counted := func(w http.ResponseWriter, r *http.Request) { requests.Add(1); fail(w, r) }
		c := newClient(t, client.Options{RepeatWrites: true}, fakeNode(t, counted), fakeNode(t, counted))
		_, err := c.Txn(t.Context(), client.Txn{Then: []client.TxnOp{client.TxnGet("k")}, Else: []client.TxnOp{client.TxnPut("k", nil)}})
		if !errors.Is(err, client.ErrUnclear) || requests.Load() != 1 {
			t.Errorf("%s: %v after %d requests", name, err, requests.Load())
		}
	}
}

func TestEncodedTxnIsRetriedOnlyIfItJustReads(t *testing.T) {
	t.Parallel()
	succeed := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"succeeded":true,"results":[]}`) }
	for doc, want := range map[string]error{
		`{"then":[{"op":"get","key":"a"}],"else":[{"op":"list","prefix":"a"}]}`: nil,
		`{"then":[{"op":"get","key":"a"}],"else":[{"op":"delete","key":"a"}]}`:  client.ErrUnclear,
		`{"then":[{"op":"get","key":"a"}]`:                                      client.ErrUnclear,
	} {
		c := newClient(t, client.Options{}, inTurn(t, hangUp, succeed))
		if _, err := c.TxnJSON(t.Context(), []byte(doc)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", doc, err, want)
		}
	}
}
