//go:build long

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// The image and the compose file, for real: three containers whose volumes
// outlive them, one recreated at a new address, and added nodes that return with `up`.
func TestCompose(t *testing.T) {
	t.Parallel() // beside the network that is cut
	c := newCompose(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.run("logs", "--tail", "30"))
		}
		c.run("down", "-v", "--remove-orphans", "--rmi", "local")
		c.docker("rmi", "-f", "thunderdb")
	})
	c.run("build")
	c.checkImage()
	c.checkMachines()
	c.run("up", "-d")
	c.awaitAlive(3)
	for i := range composeKeys {
		if r := send(http.MethodPut, c.url(i%3, fmt.Sprint("key-", i)), fmt.Sprint("value-", i)); r.status != 201 {
			t.Errorf("put key %d: %+v", i, r)
		}
	}
	c.checkKeys()
	c.awaitHealthy("thunder1", "thunder2", "thunder3")

	// All of it goes away but the volumes.
	c.run("down")
	c.run("up", "-d")
	c.awaitAlive(3)
	c.checkKeys()

	// The fourth takes the address that thunder3 had, and thunder3 another.
	was := c.address("thunder3")
	c.run("rm", "-sf", "thunder3")
	fourth := c.run("run", "-d", "node")
	c.run("up", "-d", "thunder3")
	if now := c.address("thunder3"); now == was {
		t.Errorf("thunder3 is back at %s: another address was meant", now)
	}
	c.awaitAlive(4)
	c.checkKeys()
	for i := range 100 {
		key := fmt.Sprintf("later-%d", i)
		if r := send(http.MethodPut, c.url(i%3, key), key); r.status != 201 {
			t.Errorf("put %s: %+v", key, r)
		}
		if r := send(http.MethodGet, c.url((i+1)%3, key), ""); r.body != key {
			t.Errorf("get %s: %+v", key, r)
		}
	}
	c.checkAddedNodesReturn(fourth)
}

// checkAddedNodesReturn adds nodes until the first three are no majority, and removes all containers.
func (c *compose) checkAddedNodesReturn(fourth string) {
	c.t.Helper()
	for _, name := range []string{"fifth", "sixth", "lost"} {
		c.run("run", "-d", "--name", c.name+"-"+name, "-e", "THUNDERDB_NAME="+name, "node")
	}
	c.awaitAlive(7)
	c.docker("rm", "-f", c.name+"-lost")
	await(c.t, time.Minute, func() error {
		if out, errs, code := c.node(0).try("forget", "lost", "--yes"); code != 0 {
			return errors.New(out + errs)
		}
		return nil
	})
	c.awaitAlive(6)

	c.run("restart", "added")
	c.awaitAddedLogs("fifth | not running here", "lost | not running here")
	if running := c.docker("inspect", "-f", "{{.State.Running}}", fourth); running != "true" {
		c.t.Error("the fourth node no longer runs in its own container")
	}

	c.run("down", "--remove-orphans") // without the flag, Compose v2 would leave the added containers running
	c.run("up", "-d")
	c.awaitAddedLogs("lost | not running here: it is not a member")
	c.awaitAlive(6)
	c.checkKeys()

	state, err := c.node(0).status()
	if err != nil {
		c.t.Fatal(err)
	}
	c.run("exec", "-T", "added", "/thunderdb", "leave", "--addr", state.Member("fifth").HTTP)
	c.run("up", "-d", "--force-recreate")
	c.awaitAlive(5)
	c.checkKeys()
}

func (c *compose) awaitAddedLogs(texts ...string) {
	c.t.Helper()
	await(c.t, time.Minute, func() error { return mentions(c.run("logs", "added"), texts...) })
}

// composeKeys is how many keys are written at first.
const composeKeys = 30

// checkKeys reads them through each of the three.
func (c *compose) checkKeys() {
	c.t.Helper()
	for i := range composeKeys {
		for asked := range 3 {
			if r := send(http.MethodGet, c.url(asked, fmt.Sprint("key-", i)), ""); r.body != fmt.Sprint("value-", i) {
				c.t.Errorf("get key %d through thunder%d: %+v", i, asked+1, r)
			}
		}
	}
	theirs := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + c.redis[2]})
	defer theirs.Close()
	if got, err := theirs.Get(c.t.Context(), "key-1").Result(); got != "value-1" {
		c.t.Errorf("get key 1 by Redis's protocol: %q, %v", got, err)
	}
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: "127.0.0.1:" + c.sentinels[2]})
	defer sentinel.Close()
	for i := range 20 {
		got, err := sentinel.GetMasterAddrByName(c.t.Context(), fmt.Sprint("app", i)).Result()
		if err != nil || got[0] != "127.0.0.1" || !slices.Contains(c.redis[:], got[1]) {
			c.t.Errorf("Sentinel names %q, %v, want a published port", got, err)
		}
	}
}

// compose runs docker-compose, v1 or v2, on the project's own file, but for the
// ports of this machine that it publishes: they may be in use.
type compose struct {
	t             *testing.T
	name          string   // of the project
	line, project []string // the command, and its options
	// Ports of this machine, by node.
	ports, redis, sentinels [3]string
}

func newCompose(t *testing.T) *compose {
	t.Helper()
	need(t, "docker")
	c := &compose{t: t, name: fmt.Sprint("thunderdbtest", os.Getpid()), line: []string{"docker", "compose"}}
	if exec.Command("docker", "compose", "version").Run() != nil {
		need(t, "docker-compose")
		c.line = []string{"docker-compose"}
	}
	if out, err := exec.Command("docker", "info").CombinedOutput(); err != nil {
		lack(t, "docker does not run: %v: %s", err, out)
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "docker-compose.yml")
	write(t, file, c.publish(filepath.Join(root, "docker-compose.yml")))
	c.project = append(c.project, "-p", c.name, "--project-directory", root, "-f", file)
	if exec.Command("docker", "image", "inspect", "golang:1.26").Run() != nil {
		c.standIn()
	}
	return c
}

// publish returns the compose file with free ports in place of those that it
// publishes.
func (c *compose) publish(path string) string {
	c.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		c.t.Fatal(err)
	}
	out := string(text)
	var replacements []string
	for i := range c.sentinels {
		c.sentinels[i] = freePort(c.t)
		replacements = append(replacements, fmt.Sprint(":", 26379+i), ":"+c.sentinels[i])
	}
	out = strings.NewReplacer(replacements...).Replace(out)
	for first, ports := range map[int]*[3]string{8080: &c.ports, 6379: &c.redis} {
		for i := range ports {
			ports[i] = freePort(c.t)
			was := fmt.Sprintf(`"127.0.0.1:%d:%d"`, first+i, first)
			if !strings.Contains(out, was) {
				c.t.Fatalf("the compose file does not publish %s", was)
			}
			out = strings.Replace(out, was, fmt.Sprintf(`"127.0.0.1:%s:%d"`, ports[i], first), 1)
			out = strings.Replace(out, fmt.Sprintf("ADVERTISE-127.0.0.1:%d}", first+i), "ADVERTISE-127.0.0.1:"+ports[i]+"}", 1)
		}
	}
	return out
}

// output runs a program that must succeed and returns what it printed.
func (c *compose) output(line ...string) string {
	c.t.Helper()
	cmd := exec.Command(line[0], line[1:]...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		c.t.Fatalf("%s: %v\n%s%s", strings.Join(line, " "), err, out.Bytes(), errs.Bytes())
	}
	return strings.TrimSpace(out.String())
}

func (c *compose) run(args ...string) string {
	c.t.Helper()
	return c.output(slices.Concat(c.line, c.project, args)...)
}

func (c *compose) docker(args ...string) string {
	c.t.Helper()
	return c.output(append([]string{"docker"}, args...)...)
}

// checkImage checks what the README says of the image.
func (c *compose) checkImage() {
	c.t.Helper()
	fields := strings.Fields(c.docker("image", "inspect", "-f", "{{.Size}} {{.Config.User}}", "thunderdb"))
	size, err := strconv.Atoi(fields[0])
	if err != nil || size >= 40<<20 {
		c.t.Errorf("the image has %s bytes, want less than 40 MB", fields[0])
	}
	made := c.docker("create", "thunderdb")
	defer c.docker("rm", made)
	if licences := c.docker("cp", made+":/LICENSES", "-"); !strings.Contains(licences, "Apache License") {
		c.t.Errorf("the image has no licences, but %d bytes", len(licences))
	}
	if len(fields) < 2 || fields[1] == "root" || strings.HasPrefix(fields[1], "0") {
		c.t.Errorf("the image runs as %q", fields[1:])
	}
	want := c.output("../../../.ci/version") + " "
	if strings.HasPrefix(want, "source-") { // the digest depends on what .dockerignore omits
		want = "source-"
	}
	if got := c.docker("run", "--rm", "--network", "none", "thunderdb", "version"); !strings.HasPrefix(got, "thunderdb "+want) {
		c.t.Errorf("the image reports %q, want version %s", got, want)
	}
}

// checkMachines starts the compose file for three machines at three addresses of this one.
func (c *compose) checkMachines() {
	c.t.Helper()
	file, err := filepath.Abs("../../../deploy/compose/docker-compose.yml")
	if err != nil {
		c.t.Fatal(err)
	}
	dir := c.t.TempDir()
	certs := filepath.Join(dir, "certs")
	c.output(binary, "certs", "--dir", certs, "ca")
	c.output(binary, "certs", "--dir", certs, "node", "127.77.0.1", "127.77.0.2", "127.77.0.3")
	c.output("chmod", "-R", "a+rX", certs) // only root could give them to the image's user
	machine := func(i int, args ...string) string {
		is := []string{
			"env", fmt.Sprint("NODE=n", i), fmt.Sprint("ADDRESS=127.77.0.", i),
			"SEEDS=127.77.0.1:7946,127.77.0.2:7946,127.77.0.3:7946",
		}
		project := []string{"-p", fmt.Sprintf("thunderdbtest%d-%d", os.Getpid(), i), "--project-directory", dir, "-f", file}
		return c.output(slices.Concat(is, c.line, project, args)...)
	}
	for i := 1; i <= 3; i++ {
		defer machine(i, "down", "-v")
		machine(i, "up", "-d", "--no-build")
	}
	machine(1, "exec", "-T", "node", "/thunderdb", "status", "--wait", "--timeout=2m")
	machine(2, "exec", "-T", "node", "/thunderdb", "put", "key", "value")
	if got := machine(3, "exec", "-T", "node", "/thunderdb", "get", "key"); got != "value" {
		c.t.Errorf("get key at the third machine: %q", got)
	}
}

// url returns a key's address at thunder<i+1>.
func (c *compose) url(i int, key string) string {
	return c.base(i) + "/v1/kv/" + key
}

func (c *compose) base(i int) string { return "http://127.0.0.1:" + c.ports[i] }

func (c *compose) node(i int) *node {
	return &node{t: c.t, name: fmt.Sprintf("thunder%d", i+1), base: c.base(i)}
}

func (c *compose) address(service string) string {
	c.t.Helper()
	return c.docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", c.run("ps", "-q", service))
}

// awaitAlive waits until each of the three sees so many members up in a
// settled ring.
func (c *compose) awaitAlive(members int) {
	c.t.Helper()
	var nodes []*node
	for i := range 3 {
		nodes = append(nodes, c.node(i))
	}
	awaitMembers(c.t, nodes, members)
}

// awaitHealthy waits until the health check says so.
func (c *compose) awaitHealthy(services ...string) {
	c.t.Helper()
	await(c.t, time.Minute, func() error {
		for _, service := range services {
			state := c.docker("inspect", "-f", "{{.State.Health.Status}}", c.run("ps", "-q", service))
			if state != "healthy" {
				return fmt.Errorf("%s is %s", service, state)
			}
		}
		return nil
	})
}
