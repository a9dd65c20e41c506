package main

import (
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/thunderdb/thunderdb/"

// layers lists the directories of this module, from the top layer to the bottom one. A directory
// includes its subdirectories, unless they are listed themselves. Packages budget and evict keep the
// paths by which exported signatures refer to them.
var layers = []struct {
	name        string
	directories []string
}{
	{"programs", []string{"cmd", "backup", "deploy", "internal/tool"}},
	{"assembly", []string{"server", "internal/assembly"}},
	{"protocols", []string{"httpapi", "redisapi"}},
	{"service", []string{"internal/service"}},
	{"engines", []string{"internal/engine"}},
	{"replication", []string{"node"}},
	{"cluster", []string{"membership", "ring"}},
	{"data", []string{"internal/data", "kv/kvtest", "kv/memcachekv", "kv/memorykv", "kv/pebblekv", "kv/rediskv"}},
	{"vocabulary", []string{"kv", "client", "internal/vocab", "internal/evict"}},
	{"utilities", []string{"console", "internal/base", "internal/budget", "internal/model", "internal/testkit"}},
}

// layerOf returns the index in layers of a package's longest listed directory, or -1.
func layerOf(path string) int {
	layer, longest := -1, 0
	for i, l := range layers {
		for _, directory := range l.directories {
			if strings.HasPrefix(path+"/", module+directory+"/") && len(directory) > longest {
				layer, longest = i, len(directory)
			}
		}
	}
	return layer
}

// A package imports only from its own layer and the layers below.
func TestImportsRunDownward(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		own := layerOf(paths[0])
		if own < 0 {
			t.Errorf("package %s is in no layer", paths[0])
			continue
		}
		for _, imported := range paths[1:] {
			if other := layerOf(imported); other >= 0 && other < own {
				t.Errorf("%s (%s) imports %s (%s)", paths[0], layers[own].name, imported, layers[other].name)
			}
		}
	}
}
