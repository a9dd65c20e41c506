package server

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestBothClientsRefuseATTLOnAReadAndNameGETEX(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	wantHTTP(t, s, "PUT", "/v1/kv/k", "v", 201, "")
	remote := httpClient(t, s.HTTPAddr())
	ttl := client.TTL(time.Hour)
	get := client.GetOp("k")
	get.TTL = "1h"
	txn := client.Txn{Then: []client.TxnOp{{BatchOp: get}}}
	errs := map[string]error{}
	_, errs["Get"] = remote.Get(t.Context(), "k", ttl)
	_, errs["Head"] = remote.Head(t.Context(), "k", ttl)
	_, errs["Batch"] = remote.Batch(t.Context(), []client.BatchOp{get})
	_, errs["Txn"] = remote.Txn(t.Context(), txn)
	_, errs["embedded Get"] = s.Client().Get(t.Context(), "k", ttl)
	_, errs["embedded Batch"] = s.Client().Batch(t.Context(), []client.BatchOp{get})
	_, errs["embedded Txn"] = s.Client().Txn(t.Context(), txn)
	for call, err := range errs {
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), "GETEX") {
			t.Errorf("%s: got %v, want a bad request that names GETEX", call, err)
		}
	}
}
