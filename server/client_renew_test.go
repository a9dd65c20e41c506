package server

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestRenewKeepsTheValueAndItsContentType(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		stored, err := db.Put(t.Context(), "k", []byte("v"), client.ContentType("text/html"), client.TTL(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		renewed, err := db.Renew(t.Context(), "k", 5*time.Hour, client.IfMatch(stored.ETag))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := db.Renew(t.Context(), "k", 9*time.Hour, client.IfMatch(stored.ETag)); !errors.Is(err, client.ErrPrecondition) {
			t.Errorf("a renewal with the old ETag: %v", err)
		}
		item, err := db.Get(t.Context(), "k")
		if err != nil {
			t.Fatal(err)
		}
		left := time.Until(item.Expires).Round(time.Hour)
		if string(item.Value) != "v" || item.ContentType != "text/html" || item.ETag != renewed.ETag || left != 5*time.Hour {
			t.Errorf("after the renewal to the ETag %s: %+v", renewed.ETag, item)
		}
	})
}

func TestRenewOfAMissingKeyIsNotFound(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		etag := mustTxn(t, db, client.TxnPut("claimed", nil), client.TxnDelete("claimed"))[0].ETag
		wantReply(t, db, "OK", []string{"SET", "deleted", "v"})
		wantReply(t, db, 1, []string{"DEL", "deleted"})
		wantReply(t, db, "OK", []string{"SET", "expired", "v", "PXAT", "1"})
		for _, key := range []string{"claimed", "deleted", "expired", "unknown"} {
			for _, opts := range [][]client.Option{nil, {client.IfMatch(etag)}, {client.IfMatch("*")}} {
				if _, err := db.Renew(t.Context(), key, time.Hour, opts...); !errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrUnclear) {
					t.Errorf("%s with %d options: %v", key, len(opts), err)
				}
			}
			wantReply(t, db, 0, []string{"EXISTS", key})
		}
	})
}

func TestRenewWorksOnCollections(t *testing.T) {
	t.Parallel()
	db := run(t, Config{}).Client()
	for key, elements := range map[string]int{"small": 1, "large": 3000} {
		wantReply(t, db, elements, append([]string{"RPUSH", key}, numbered("item", elements)...))
		if _, err := db.Renew(t.Context(), key, time.Hour); err != nil {
			t.Fatal(err)
		}
		wantReply(t, db, elements, []string{"LLEN", key})
		wantReply(t, db, 1, []string{"PERSIST", key})
	}
}
