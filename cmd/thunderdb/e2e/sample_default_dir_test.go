package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// This file has the samples of the directory that nodes share if they get no flag for their store.

const defaultDirectory = "thunderdb-data"

// startInDefaultDirectory starts two nodes that find their stores by a port and by a claim, and one that has a name. There
// is one replica, so each store has keys of its own.
func (c *firstCluster) startInDefaultDirectory(program string) {
	c.addProgram(program, 8080, "serve --replicas 1")
	c.addProgram(program, 8081, joinFirstNode)
	c.addProgram(program, 8082, joinFirstNode+" --name third")
	c.awaitOneCluster()
}

func defaultDirectoryKeys() (keys []string) {
	for i := range 30 {
		keys = append(keys, fmt.Sprint("key-", i))
	}
	return keys
}

func writeDefaultDirectory(s *sample) {
	c := &firstCluster{host: newHost(s.t, "laptop")}
	c.startInDefaultDirectory(s.release.program(s.t))
	for _, key := range defaultDirectoryKeys() {
		c.sh("curl -sSf -X PUT -d %s 127.0.0.1:8080/v1/kv/%[1]s", key)
	}
	stopAll(s.t, c.nodes...)
	s.must(os.CopyFS(s.path(defaultDirectory), os.DirFS(filepath.Join(c.dir, defaultDirectory))))
}

func TestFindsTheDefaultStoresOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		c := &firstCluster{host: newHost(s.t, "renamed"), acknowledged: defaultDirectoryKeys()}
		s.must(os.Rename(s.path(defaultDirectory), filepath.Join(c.dir, defaultDirectory)))
		c.startInDefaultDirectory(binary)
		c.readAll()
	}, "default-dir")
}
