package main

import (
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/thunderdb/thunderdb/"

// folders lists the folders of this module, so that each imports only from those after it. A folder includes its
// subfolders, unless they are listed themselves.
var folders = []string{
	// programs and their tests
	"cmd", "deploy", "test/tool", "node/nodetest", "test", "backup",
	// the path of a request
	"server", "server/assembly", "redisapi", "httpapi", "console",
	"service", "service/top", "service/redis", "service/errclass", "service/watch",
	"txn",
	"node", "membership", "ring",
	"kv/kvtest", "kv/memcachekv", "kv/memorykv", "kv/pebblekv", "kv/rediskv",
	// The client, the store interface and internal share types, and know nothing of a node.
	"internal/launch", "internal/pubqueue",
	"client/lock", "internal/auth", "internal/evict", "internal/store", "internal/collection", "client", "internal/vocab", "kv",
	"internal/ingest", "internal/limits", "internal/network", "internal/budget", "internal/base",
}

// folderOf returns the index of the innermost listed folder that contains a package, or -1.
func folderOf(path string) int {
	found := -1
	for i, folder := range folders {
		contains := strings.HasPrefix(path+"/", module+folder+"/")
		if contains && (found < 0 || len(folder) > len(folders[found])) {
			found = i
		}
	}
	return found
}

func TestImportsFollowTheOrderOfFolders(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		own := folderOf(paths[0])
		if own < 0 {
			t.Errorf("package %s is in no listed folder", paths[0])
			continue
		}
		for _, imported := range paths[1:] {
			if other := folderOf(imported); other >= 0 && other < own {
				t.Errorf("%s imports %s, but %s comes before %s", paths[0], imported, folders[other], folders[own])
			}
		}
	}
}
