//go:build long

package e2e

import (
	"os"
	"path/filepath"
	"strings"
)

// prebuiltImage says that the image takes the program under test, instead of compiling it again. make e2e-quick sets it.
var prebuiltImage = os.Getenv("E2E_PREBUILT_IMAGE") != ""

// buildImageAroundProgram builds the last stage of the Dockerfile, after a first stage that only holds the files which
// the real one creates. That stage is not in the Dockerfile, because Docker without BuildKit would run both for every user.
func (c *compose) buildImageAroundProgram(root string) {
	c.t.Helper()
	dir := c.t.TempDir()
	out := filepath.Join(dir, "out")
	c.output("mkdir", "-p", out+"/data", out+"/tmp", out+"/root", dir+"/etc/ssl/certs")
	c.output("ln", "-s", "data", out+"/root/thunderdb-data")
	c.output("cp", binary, out+"/thunderdb")
	c.output("cp", "/etc/ssl/certs/ca-certificates.crt", dir+"/etc/ssl/certs/")
	write(c.t, out+"/LICENSES", c.output(filepath.Join(root, ".ci/licenses")))

	dockerfile := read(c.t, filepath.Join(root, "Dockerfile"))
	lastStage := dockerfile[strings.LastIndex(dockerfile, "\nFROM "):]
	write(c.t, filepath.Join(dir, "Dockerfile"), "FROM scratch AS build\nLABEL "+standInLabel+"\nCOPY . /\n"+lastStage)
	c.docker("build", "-t", "thunderdb", dir)
	c.t.Cleanup(func() { c.docker("image", "prune", "-f", "--filter", "label="+standInLabel) })
}
