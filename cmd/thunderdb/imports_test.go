package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/thunderdb/thunderdb"

// mayImport says which packages of this module each one may import. A package
// that is not here fails the test: give it its place.
var mayImport = map[string][]string{
	"internal/budget":      {},
	"internal/certs":       {"internal/charset"},
	"internal/charset":     {},
	"internal/connlimit":   {},
	"internal/filewatch":   {},
	"internal/namespace":   {"kv"},
	"internal/headroom":    {},
	"internal/gate":        {},
	"internal/doccheck":    {},
	"internal/ringmodel":   {},
	"internal/txnmodel":    {},
	"internal/socket":      {},
	"internal/httpconn":    {"internal/connlimit", "internal/socket"},
	"internal/clientmem":   {"internal/budget", "internal/connlimit", "internal/httpconn"},
	"internal/logthrottle": {},
	"internal/tlsconn":     {"internal/certs", "internal/connlimit", "internal/logthrottle", "internal/socket"},
	"kv":                   {},
	"internal/evict":       {"internal/namespace", "kv"},
	"kv/kvtest":            {"kv"},
	"kv/memcachekv":        {"internal/gate", "kv"},
	"kv/memorykv":          {"internal/claim", "internal/evict", "internal/headroom", "kv"},
	"kv/pebblekv":          {"internal/headroom", "internal/logthrottle", "kv"},
	"kv/rediskv":           {"internal/gate", "kv"},
	"internal/ingest":      {"internal/charset"},
	"client":               {"internal/charset", "internal/ingest"},
	"console":              {},
	"internal/chaos":       {"client"},
	"membership":           {"internal/feature", "internal/budget", "internal/connlimit", "internal/logthrottle"},
	"ring":                 {"kv"},
	"node/peer": {
		"node/internal/attempt",
		"internal/budget", "internal/connlimit", "internal/logthrottle", "internal/socket", "kv", "membership",
		"ring",
	},
	"internal/feature":       {},
	"node/internal/upgrade":  {"internal/feature", "internal/logthrottle", "membership", "node/topology", "ring"},
	"node/internal/attempt":  {"internal/evict", "kv", "node/quorum"},
	"node/internal/caspaxos": {"kv", "node/internal/attempt"},
	"node/internal/census":   {"internal/namespace", "kv"},
	"internal/script":        {"internal/resp"},
	"node/quorum":            {"kv"},
	"node/topology":          {"internal/feature", "internal/logthrottle", "kv", "membership", "node/quorum", "ring"},
	"node/clock":             {"internal/logthrottle", "kv", "node/peer", "node/quorum", "node/topology", "ring"},
	"node/health":            {"membership", "node/quorum", "node/topology", "ring"},
	"node/antientropy":       {"internal/logthrottle", "kv"},
	"node/handoff":           {"kv"},
	"node/hints":             {"kv"},
	"node/internal/retention": {
		"kv",
	},
	"node/replica": {
		"internal/claim", "internal/headroom", "node/internal/census",
		"internal/evict", "node/internal/retention",
		"internal/namespace",
		"internal/feature", "node/internal/attempt",
		"internal/logthrottle", "kv", "node/antientropy", "node/clock", "node/peer", "node/topology", "ring",
	},
	"node/maintenance": {
		"internal/evict", "node/internal/retention",
		"internal/logthrottle", "kv", "node/antientropy", "node/clock", "node/hints", "node/peer", "node/replica",
		"node/topology", "ring",
		"internal/headroom",
	},
	"node": {
		"internal/claim", "node/internal/census",
		"internal/evict", "internal/namespace",
		"node/internal/attempt", "node/internal/caspaxos", "node/internal/retention",
		"internal/feature", "node/internal/upgrade",
		"internal/budget", "internal/logthrottle", "kv", "membership", "node/clock", "node/health",
		"node/maintenance", "node/peer", "node/quorum", "node/replica", "node/topology", "ring",
	},
	"internal/claim":    {"kv"},
	"internal/txn":      {"internal/stream", "ring", "internal/claim", "internal/collection", "internal/feature", "internal/namespace", "kv", "node", "node/peer"},
	"internal/auth":     {"client", "internal/namespace", "internal/charset", "kv"},
	"internal/errclass": {"client", "internal/feature", "kv", "node", "node/peer"},
	"internal/validate": {},
	"internal/watch": {
		"client", "internal/claim", "internal/collection", "internal/evict", "internal/feature", "internal/jsonvalue",
		"internal/namespace", "kv", "node", "node/peer",
	},
	"internal/condtxn": {
		"client", "internal/auth", "internal/collection", "internal/validate", "internal/jsonvalue", "internal/namespace", "internal/txn", "kv",
	},
	"httpapi": {
		"internal/watch",
		"internal/condtxn", "internal/validate",
		"internal/txn", "internal/collection", "internal/command", "internal/jsonvalue",
		"internal/namespace",
		"internal/auth", "internal/errclass", "internal/feature",
		"client", "console", "internal/budget", "internal/charset", "internal/clientmem", "internal/connlimit",
		"internal/httpconn", "internal/ingest", "kv", "node", "node/peer", "ring",
	},
	"internal/jsonvalue":            {"internal/collection", "internal/resp", "internal/stream", "kv"},
	"internal/stream":               {"internal/collection"},
	"internal/rdb":                  {"internal/collection", "internal/stream"},
	"internal/migrate":              {"client", "internal/collection", "internal/jsonvalue", "internal/rdb"},
	"internal/glob":                 {},
	"internal/resp":                 {},
	"internal/collection":           {"kv"},
	"internal/hyperloglog":          {},
	"internal/collection/pagestest": {"internal/collection"},
	"internal/command":              {"internal/rdb", "internal/claim", "internal/txn", "internal/script", "internal/stream", "client", "internal/collection", "internal/feature", "internal/glob", "internal/hyperloglog", "internal/namespace", "internal/auth", "internal/errclass", "internal/resp", "kv", "node"},
	"redisapi": {
		"internal/watch",
		"internal/txn", "internal/collection",
		"internal/namespace",
		"httpapi", // only for the type of the exported field Config.Clients
		"internal/auth", "internal/budget", "internal/clientmem", "internal/command", "internal/connlimit",
		"internal/feature", "internal/glob", "internal/httpconn", "internal/resp", "internal/socket", "kv", "node", "ring",
	},
	"server": {
		"internal/watch",
		"internal/condtxn",
		"internal/txn", "internal/namespace",
		"internal/evict", "internal/auth", "internal/collection", "internal/command", "internal/jsonvalue",
		"client", "httpapi", "internal/budget", "internal/certs", "internal/filewatch", "internal/socket", "internal/tlsconn", "kv",
		"kv/memcachekv", "kv/memorykv", "kv/pebblekv", "kv/rediskv", "membership", "node", "node/health",
		"internal/charset", "node/peer", "node/topology", "redisapi", "ring",
	},
	"backup":            {"client", "internal/namespace", "internal/logthrottle", "kv"},
	"internal/heaptune": {},
	"internal/loadgen":  {"client"},
	"internal/demo":     {"client", "console", "internal/chaos", "server"},
	"cmd/thunderdb": {
		"backup", "client", "httpapi", "internal/certs", "internal/chaos", "internal/charset", "internal/demo",
		"internal/heaptune", "internal/ingest", "internal/loadgen", "internal/migrate", "internal/rdb", "server",
	},
	"cmd/thunderdb/e2e": {},
	"deploy":            {},
	"node/nodetest":     {"internal/headroom", "kv", "kv/memorykv", "membership", "node", "node/peer", "node/topology", "ring"},
	"ring/ringtest":     {"ring"},
}

// Imports run downward only, so that each package can be understood from
// those below it.
func TestImportsRunDownward(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f",
		`{{.ImportPath}} {{join .Imports " "}}`, module+"/...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		name := strings.TrimPrefix(fields[0], module+"/")
		allowed, known := mayImport[name]
		if !known {
			t.Errorf("package %s has no place in the order of imports", name)
		}
		for _, imported := range fields[1:] {
			below, ours := strings.CutPrefix(imported, module+"/")
			if ours && !slices.Contains(allowed, below) {
				t.Errorf("%s imports %s", name, below)
			}
		}
	}
}
