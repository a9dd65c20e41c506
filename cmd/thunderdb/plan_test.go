package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// runAgainstPlan runs a command against a server that has one plan, or fails to make one. It returns the
// output with the error, and the target of the POST request, if there was one.
func runAgainstPlan(t *testing.T, plan *client.Plan, args string) (output, posted string) {
	t.Helper()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			posted = r.RequestURI
			w.WriteHeader(http.StatusNoContent)
		case plan != nil:
			_ = json.NewEncoder(w).Encode(plan)
		default:
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusBadRequest)
			_ = json.NewEncoder(w).Encode(client.Problem{Type: "x", Code: "bad_request", Detail: "no plan"})
		}
	}))
	var out bytes.Buffer
	cmd := newRootCommand()
	cmd.SetArgs(append(strings.Fields(args), "--addr", srv.URL))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		out.WriteString("error: " + err.Error())
	}
	srv.Close()
	return out.String(), posted
}

func TestChangeCommandsFollowThePlan(t *testing.T) {
	t.Parallel()
	risky := &client.Plan{Fits: true, Warnings: []string{"no failure will be tolerated"}}
	short := &client.Plan{Shortage: "n1 is small"}
	for _, test := range []struct {
		plan                 *client.Plan
		args, output, posted string
	}{
		{risky, "forget n3", "Warning: no failure", "/v1/cluster/forget/n3"},
		{risky, "forget n3 --force --dry-run", "Failures tolerated", ""},
		{short, "forget n3", "error: the change does not fit: n1 is small", ""},
		{short, "leave --dry-run", "error: the change does not fit", ""},
		{short, "forget n3 --ignore-space", "Warning: the change does not fit", "/v1/cluster/forget/n3?ignore_space=true"},
		{short, "forget n3 --force --yes", "Warning: the change does not fit", "/v1/cluster/forget/n3?force=true"},
		{nil, "forget n3", "", "/v1/cluster/forget/n3"},
		{nil, "forget n3 --dry-run", "no plan", ""},
		{nil, "leave --dry-run", "no plan", ""},
		{nil, "replicas 2 --yes --dry-run", "no plan", ""},
		{nil, "layout grouped --yes --dry-run", "no plan", ""},
	} {
		output, posted := runAgainstPlan(t, test.plan, test.args)
		if !strings.Contains(output, test.output) || posted != test.posted {
			t.Errorf("%s with %+v posts %q and prints:\n%s", test.args, test.plan, posted, output)
		}
	}
}

func TestStatusWaitsForPendingSettings(t *testing.T) {
	t.Parallel()
	n := newClusterNode(t, client.Cluster{State: client.StateOK, Settled: true, Pending: []string{"n2"}})
	for flag, want := range map[string]error{"--allow-pending=false": exitCode(exitDegraded), "--allow-pending": nil} {
		cmd := newRootCommand()
		cmd.SetArgs([]string{"status", "--wait", "--timeout", "1ms", "--addr", n.addr(), flag})
		cmd.SetOut(&bytes.Buffer{})
		cmd.SetErr(&bytes.Buffer{})
		if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", flag, err, want)
		}
	}
}

func TestLeaveFailsIfTheNodeStays(t *testing.T) {
	t.Parallel()
	n := newClusterNode(t, state(nil, client.Member{Name: "n1", Status: "alive", Partitions: 3, Held: 9}))
	n.patience = time.Millisecond
	if _, err := n.depart(t.Context(), t); err == nil || !strings.Contains(err.Error(), "remains a member") {
		t.Errorf("leave returns %v", err)
	}
}
