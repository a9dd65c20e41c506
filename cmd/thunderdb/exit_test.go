package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCommandsReportTheReasonOfAnyNode(t *testing.T) {
	t.Parallel()
	minority := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ThunderDB-Node", "n1")
		http.Error(w, "1 of 3 replicas", http.StatusServiceUnavailable)
	}))
	defer minority.Close()
	const refusing = ",127.0.0.1:0"
	addrs := minority.URL + strings.Repeat(refusing, 3)
	for command, want := range map[string]int{"get k": exitFailed, "put k v": exitFailed, "status": exitSilent} {
		var said bytes.Buffer
		code := run(t.Context(), append(strings.Fields(command), "--addr", addrs), nil, &said, &said)
		hasAdvice := strings.Contains(said.String(), "no node")
		if code != want || hasAdvice || !strings.Contains(said.String(), "1 of 3 replicas") {
			t.Errorf("%s: got %d and %q, want %d and the node's reason", command, code, &said, want)
		}
	}
}
