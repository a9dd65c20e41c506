package server

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/kv"
)

// awaitUnreadable waits until status says a text about unreadable keys, or is OK if the text is empty.
func awaitUnreadable(t *testing.T, db *client.Client, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for {
		st, err := db.Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if text == "" && st.State == client.StateOK {
			return
		}
		isReported := st.State == client.StateDegraded && st.Problems[0].Kind == problemkind.UnreadableKeys
		if text != "" && isReported && strings.HasPrefix(st.Problems[0].What, text) {
			return
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			t.Fatalf("status is %s: %+v; want %q", st.State, st.Problems, text)
		}
	}
}

func TestStatusAndBackupsNameUnreadableKeys(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, redisClient := runWithShop(t)
	connect := func(token string) *client.Client {
		db, err := client.Options{Token: token}.New(s.HTTPAddr())
		must(err)
		t.Cleanup(db.Close)
		return db
	}
	owner := connect(ownerToken)
	for i := range 100 { // The export has begun when it meets a damaged key.
		must(redisClient.Set(ctx, fmt.Sprint("key", i), strings.Repeat("v", 10_000), 0).Err())
		must(redisClient.RPush(ctx, "intact", strings.Repeat("e", 1000)).Err())
	}
	n := s.first.process.Node
	stub := n.Do(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("intact")}}, nil).Entry
	if collection.TreeOf(&stub) == 0 {
		t.Fatal("the list has no pages")
	}
	for i, key := range [][]byte{[]byte("jobs\x1b"), namespace.ID(2).Key([]byte("other"))} {
		lost := kv.Entry{Key: key, ContentType: stub.ContentType, Value: []byte(string(stub.Value))}
		lost.Value[4+i]++ // It now refers to a tree that does not exist.
		must(s.first.process.Substrate.DoAll(ctx, []kv.Op{{Verb: kv.Put, Entry: lost}})[0].Err)
	}

	if redisClient.LRange(ctx, "jobs\x1b", 0, -1).Err() == nil {
		t.Fatal("the list is readable")
	}
	awaitUnreadable(t, owner, `the key "jobs\x1b" is damaged`)
	awaitUnreadable(t, connect(shopToken), "some keys are damaged")

	const both = `the keys "jobs\x1b" and "other" (database 2) are damaged`
	target, err := backup.Open(t.TempDir())
	must(err)
	_, err = backup.Save(ctx, owner, target, false)
	if text := fmt.Sprint(err); !strings.Contains(text, both) || !strings.Contains(text, "Delete or overwrite") {
		t.Fatalf("the backup ends with: %s", text)
	}
	awaitUnreadable(t, owner, both)

	must(redisClient.Del(ctx, "jobs\x1b").Err())
	must(redisClient.Copy(ctx, "key0", "other", 2, true).Err())
	awaitUnreadable(t, owner, "")
	_, err = backup.Save(ctx, owner, target, false)
	must(err)

	must(redisClient.RPush(ctx, "intact", "newer than the stub").Err())
	outdated := kv.Entry{Key: []byte("intact"), ContentType: stub.ContentType, Value: stub.Value}
	must(n.Do(ctx, &kv.Op{Verb: kv.Put, Entry: outdated}, nil).Err)
	if redisClient.LRange(ctx, "intact", 0, -1).Err() == nil {
		t.Fatal("the list is readable through an outdated stub")
	}
	awaitUnreadable(t, owner, `the key "intact" is damaged`)
}
