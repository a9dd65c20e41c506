package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// oneKeyNode is the HTTP transport to a fake node whose only key changes from "old" to "new" at a given time.
type oneKeyNode struct{ changed time.Time }

func (n oneKeyNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.URL.Path == "/v1/export" {
		n.export(w, r)
	} else {
		json.NewEncoder(w).Encode(client.Ring{Cluster: "c", Partitions: 1})
	}
	return w.Result(), nil
}

func (n oneKeyNode) export(w http.ResponseWriter, r *http.Request) {
	const overlap = 10 * time.Minute                                 // See [client.Client.Changes].
	since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("since")) // It is zero for a full export.
	w.Header().Set("ThunderDB-Began", time.Now().Format(time.RFC3339))
	switch {
	case time.Now().Before(n.changed):
		fmt.Fprintln(w, `{"key":"k","value":"old"}`)
	case n.changed.After(since.Add(-overlap)):
		fmt.Fprintln(w, `{"key":"k","value":"new"}`)
	}
}

// delayedTarget takes some time to store each file.
type delayedTarget struct {
	Target
	delay time.Duration
}

func (d delayedTarget) Put(ctx context.Context, name string, data []byte) error {
	time.Sleep(d.delay) // The clock is fake.
	return d.Target.Put(ctx, name, data)
}

func TestIncrementalBackupHasAKeyWrittenEarlyInASlowBase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const slow = 20 * time.Minute
		node := oneKeyNode{changed: time.Now().Add(time.Minute)}
		db, err := client.Options{HTTP: &http.Client{Transport: node}}.New("127.0.0.1:1")
		must(t, err)
		defer db.Close()
		at := dir(t.TempDir())
		base := backUp(t, db, delayedTarget{at, slow}, true)
		if base.duration() < slow {
			t.Fatalf("the full backup took only %v", base.duration())
		}
		if next := backUp(t, db, at, false); next.After != base.Name {
			t.Fatalf("the next backup builds on %q, want %q", next.After, base.Name)
		}

		var restored struct{ Value string }
		_, err = newest(t, at).read(t.Context(), nil, func(r *record) error { return json.Unmarshal(r.line, &restored) })
		must(t, err)
		if restored.Value != "new" {
			t.Errorf("the chain has the value %q, want the new one", restored.Value)
		}
	})
}
