package e2e

import (
	"net/http"
	"strings"
	"testing"
)

// A node of the last release must refuse a range, a count and a renewal, whether it takes the request or is its executor.
func TestLastReleaseRefusesRangesCountsAndRenewals(t *testing.T) {
	t.Parallel()
	const deletion = `{"then":[{"op":"put","key":"marker","value":""}],"else":[{"op":"delete","prefix":"tree/"}]}`
	nodes := startClusterOf(t, lastRelease(t).program(t), 3, upgradeStores()[0])
	upgraded := nodes[0]
	upgraded.restartAs(binary)
	awaitReady(t, upgraded)
	awaitMembers(t, nodes, 3)
	old := nodes[1]
	if r := send(http.MethodPut, old.key("tree/a"), "v"); r.status != http.StatusCreated {
		t.Fatalf("PUT: %d %s", r.status, r.body)
	}
	for _, request := range [][3]string{
		{http.MethodPost, "/v1/txn", deletion}, {http.MethodGet, "/v1/keys?count=true"}, {http.MethodPatch, "/v1/kv/tree/a?ttl=1h"},
	} {
		if r := send(request[0], old.base+request[1], request[2]); r.status != http.StatusBadRequest {
			t.Errorf("%s %s through the last release: %d %s", request[0], request[1], r.status, r.body)
		}
	}
	if r := send(http.MethodPatch, upgraded.key("tree/a")+"?ttl=1h", ""); r.status != http.StatusNoContent {
		t.Errorf("a renewal through the upgraded node: %d %s", r.status, r.body)
	}

	// Each hash tag has its home at one of the journals, so some have an executor of the last release.
	refused := 0
	for tag := range 40 {
		prefix := "{" + strings.Repeat("t", tag+1) + "}"
		r := send(http.MethodPost, upgraded.base+"/v1/txn", `{"then":[{"op":"put","key":"`+prefix+`k","value":""},{"op":"list","prefix":"`+prefix+`"}]}`)
		isStored := send(http.MethodGet, old.key(prefix+"k"), "").status == http.StatusOK
		switch {
		case r.status == http.StatusOK && isStored && strings.Contains(r.body, `"keys":[{"key":"`+prefix+`k"`):
		case r.status == http.StatusConflict && !isStored && strings.Contains(r.body, "upgrade all nodes"):
			refused++
		default:
			t.Errorf("a range through the upgraded node: %d %s; its key is stored: %t", r.status, r.body, isStored)
		}
	}
	if refused == 0 {
		t.Error("no transaction has reached an executor of the last release")
	}
}
