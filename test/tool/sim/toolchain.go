package main

import (
	"context"
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// toolchain is an installation of Go.
type toolchain struct {
	Version     string `json:"GOVERSION"`
	Root        string `json:"GOROOT"`
	ModuleCache string `json:"GOMODCACHE"`
}

func (tc toolchain) supported() bool {
	release, _, _ := strings.Cut(tc.Version, " ")
	return version.Lang(release) == supportedGo
}

// findToolchain returns the toolchain that the go command selects with a value of GOTOOLCHAIN, or by
// default if that is empty. The go command downloads it if necessary.
func findToolchain(ctx context.Context, name string) (toolchain, error) {
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOVERSION", "GOROOT", "GOMODCACHE")
	if name != "" {
		cmd.Env = append(os.Environ(), "GOTOOLCHAIN="+name)
	}
	var tc toolchain
	env, err := output(cmd)
	if err != nil {
		return tc, err
	}
	err = json.Unmarshal(env, &tc)
	return tc, err
}

// selectToolchain returns a toolchain whose runtime can be patched. It may create a link in dir.
func selectToolchain(ctx context.Context, dir string, find func(context.Context, string) (toolchain, error)) (toolchain, error) {
	tc, err := find(ctx, "")
	if err != nil {
		return tc, err
	}
	if !tc.supported() {
		if tc, err = find(ctx, fallbackGo); err != nil {
			return tc, fmt.Errorf("download %s for the deterministic runtime: %w; or install %s and put it first in PATH", fallbackGo, err, supportedGo)
		}
	}
	if !strings.HasPrefix(tc.Root, filepath.Clean(tc.ModuleCache)+string(filepath.Separator)) {
		return tc, nil
	}
	// Downloaded toolchains are in the module cache, whose paths an overlay cannot name.
	link := filepath.Join(dir, "goroot")
	err = os.Symlink(tc.Root, link)
	tc.Root = link
	return tc, err
}

// run runs the toolchain's go command, and returns its standard output.
func (tc toolchain) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(tc.Root, "bin", "go"), args...)
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN=local", "GOROOT="+tc.Root)
	return output(cmd)
}

func output(goCommand *exec.Cmd) ([]byte, error) {
	goCommand.Stderr = os.Stderr
	out, err := goCommand.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", goCommand.Args[1], err)
	}
	return out, nil
}
