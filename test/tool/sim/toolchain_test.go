package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestSelectsAToolchainThatCanBePatched(t *testing.T) {
	t.Parallel()
	cache := t.TempDir()
	installed := toolchain{Version: supportedGo + ".1", Root: t.TempDir(), ModuleCache: cache}
	downloaded := toolchain{Version: fallbackGo, Root: filepath.Join(cache, "toolchain"), ModuleCache: cache}
	find := func(_ context.Context, name string) (toolchain, error) {
		return map[string]toolchain{"": installed, fallbackGo: downloaded}[name], nil
	}
	if got, err := selectToolchain(t.Context(), t.TempDir(), find); got != installed || err != nil {
		t.Errorf("got %+v, %v; want the installed toolchain", got, err)
	}
	installed.Version = "go1.99.0"
	got, err := selectToolchain(t.Context(), t.TempDir(), find)
	if got.Version != fallbackGo || err != nil {
		t.Fatalf("got %+v, %v; want %s", got, err, fallbackGo)
	}
	if target, err := os.Readlink(got.Root); target != downloaded.Root {
		t.Errorf("the root links to %q, %v; want %s", target, err, downloaded.Root)
	}
}
