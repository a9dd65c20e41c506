//go:build long

package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// standInLabel marks the stand-in, and the images of build stages that began
// with it.
const standInLabel = "thunderdb.standin=true"

// standIn makes an image that can stand for golang:1.26 where none can be
// fetched: a shell, this machine's Go, the modules that it has, and what it has
// compiled of them.
func (c *compose) standIn() {
	c.t.Helper()
	need(c.t, "busybox", "tar")
	env := strings.Fields(c.output("go", "env", "GOROOT", "GOMODCACHE", "GOCACHE"))
	root := c.t.TempDir()
	compiled := filepath.Join(c.t.TempDir(), "compiled")
	write(c.t, compiled, strings.Join(append(c.compiled(env[2]), c.modules(env[1])...), "\n"))
	c.output("mkdir", "-p", root+"/bin", root+"/tmp", root+"/etc/ssl/certs")
	c.output("cp", c.output("which", "busybox"), root+"/bin/busybox")
	c.output("cp", "/etc/ssl/certs/ca-certificates.crt", root+"/etc/ssl/certs/")
	for _, tool := range []string{"sh", "mkdir", "cat", "find", "sed", "sort", "sha256sum", "cmp", "mktemp", "rm", "wc"} {
		c.output("ln", "-s", "busybox", root+"/bin/"+tool)
	}
	pack := exec.Command("tar", "-c", "--exclude", "*_test.go", "--exclude", "testdata", "--exclude", env[0][1:]+"/test",
		"--transform", "s,^"+env[0][1:]+",usr/local/go,", "--transform", "s,^"+env[1][1:]+"/cache/download,modules,",
		"--transform", "s,^"+env[2][1:]+",compiled,",
		"-C", "/", env[0][1:], "-T", compiled, "-C", root, ".")
	load := exec.Command("docker", "import",
		"-c", "ENV PATH=/usr/local/go/bin:/bin GOTOOLCHAIN=local GOPROXY=file:///modules GOSUMDB=off GOFLAGS=-modcacherw GOCACHE=/compiled",
		"-c", "LABEL "+standInLabel, "-", "golang:1.26")
	var err error
	if load.Stdin, err = pack.StdoutPipe(); err != nil {
		c.t.Fatal(err)
	}
	var complaints bytes.Buffer
	pack.Stderr, load.Stderr = &complaints, &complaints
	if err := pack.Start(); err != nil {
		c.t.Fatal(err)
	}
	if err := load.Run(); err != nil {
		c.t.Fatalf("docker import: %v: %s", err, complaints.Bytes())
	}
	if err := pack.Wait(); err != nil {
		c.t.Fatalf("tar: %v: %s", err, complaints.Bytes())
	}
	c.t.Cleanup(func() {
		c.docker("rmi", "-f", "golang:1.26")
		c.docker("image", "prune", "-f", "--filter", "label="+standInLabel) // what was built on it
	})
}

// modules returns the files, relative to /, of Go's cache of downloads, without the sources of
// modules that other projects need: those may be gigabytes.
func (c *compose) modules(cache string) (files []string) {
	c.t.Helper()
	needed := c.output("go", "mod", "download", "-json")
	for _, file := range strings.Fields(c.output("find", cache+"/cache/download", "-type", "f")) {
		if strings.HasSuffix(file, ".mod") || strings.Contains(needed, file) {
			files = append(files, file[1:])
		}
	}
	return files
}

// compiled returns the files, relative to /, in which Go's cache has what the
// Dockerfile has compiled: that spares the image minutes of a processor. It goes by
// how the cache is laid out, which Go does not promise; where that is different one
// day, the image is built as slowly as anywhere.
func (c *compose) compiled(cache string) []string {
	c.t.Helper()
	list := exec.Command("go", "list", "-deps", "-export", "-f", "{{.Export}}", "github.com/thunderdb/thunderdb/cmd/thunderdb")
	list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath -gcflags=all=-dwarf=false")
	outputs, err := list.Output()
	if err != nil {
		c.t.Fatalf("go list: %v", err)
	}
	var files []string
	wanted := map[string]bool{} // outputs, each <id>-d
	for _, file := range strings.Fields(string(outputs)) {
		files = append(files, file[1:])
		wanted[strings.TrimSuffix(filepath.Base(file), "-d")] = true
	}
	actions, err := filepath.Glob(filepath.Join(cache, "??", "*-a")) // each says: v1 action output size time
	if err != nil {
		c.t.Fatal(err)
	}
	for _, file := range actions {
		said, err := os.ReadFile(file)
		if fields := strings.Fields(string(said)); err == nil && len(fields) > 2 && wanted[fields[2]] {
			files = append(files, file[1:])
		}
	}
	return files
}
