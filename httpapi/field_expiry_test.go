package httpapi

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// atLevel1 is a node whose cluster has members of release 85f0f7e.
type atLevel1 struct{ Node }

func (atLevel1) CheckFeature(level feature.Level, _ string) error {
	if level > 1 {
		return feature.ErrDisabled
	}
	return nil
}

func TestFieldTTLsNeedTheFeatureLevel(t *testing.T) {
	t.Parallel()
	s := serveNode(t, atLevel1{newFake(t)}, Config{})
	const fields = `[["a","1",4102444800000]]`
	wantResponse(t, ask(s, "PUT", "/v1/kv/k?type=hash", fields), 501, "feature not enabled")
	wantResponse(t, ask(s, "POST", bulkPath, `{"key":"k","type":"hash","elements":`+fields+`}`, asNDJSON), 200, "feature not enabled")
	wantResponse(t, ask(s, "POST", "/v1/command", `["HSETEX","k","EX","9","FIELDS","1","a","1"]`), 501, "feature not enabled")
	wantResponse(t, ask(s, "POST", "/v1/command", `["RESTORE","k","0","\u0018"]`), 501, "feature not enabled")
	wantResponse(t, ask(s, "GET", "/v1/kv/k", ""), 404, "")
	wantResponse(t, ask(s, "PUT", "/v1/kv/k?type=hash", `[["a","1"]]`), 201, "")
}
