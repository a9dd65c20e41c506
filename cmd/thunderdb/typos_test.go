package main

import "testing"

func TestTyposDifferByOneLetter(t *testing.T) {
	t.Parallel()
	names := []string{"db", "delete", "demo", "export", "get", "put", "status", "token", "top", "txn", "watch"}
	for typed, want := range map[string]string{
		"gte": "get", "gets": "get", "delte": "delete", "deleete": "delete", "selete": "delete", "stauts": "status",
		"stat": "status", "toen": "token", "tok": "token or top", "DB": "db", "eport": "export",
		"gt": "get", "tx": "txn", "to": "token or top", "atch": "watch", "exporter": "export",
		"": "", "t": "", "nx": "", "topic": "", "ttl": "", "log": "", "patch": "", "expire": "", "getset": "", "é": "",
	} {
		if want != "" {
			want = ": did you mean " + want + "?"
		}
		if got := typoQuestion(typed, names, ""); got != want {
			t.Errorf("typoQuestion(%q) = %q, want %q", typed, got, want)
		}
	}
}
