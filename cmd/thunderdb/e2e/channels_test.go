package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDjangoChannelsSurvivesTheExecutor(t *testing.T) {
	t.Parallel()
	needPython(t, "channels_redis")
	nodes := durable(t, 3)
	for _, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379")
		n.start()
	}
	awaitMembers(t, nodes, 3)
	awaitReplicas(t, nodes)
	at := slices.Index(nodes, awaitExecutor(t, nodes))
	nodes[2], nodes[at] = nodes[at], nodes[2]

	input, killed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	defer killed.Close()
	log := filepath.Join(t.TempDir(), "log")
	line := []string{debianPython, "channels_app.py", redisURL(nodes[0]), redisURL(nodes[1]), redisURL(nodes[2])}
	exited := startProgram(t, line, "testdata", log, input)
	await(t, 3*time.Minute, func() error {
		if text := read(t, log); len(exited) == 0 && !strings.Contains(text, "chatting\n") {
			return errors.New("the chat has not begun: " + text)
		}
		return nil
	})
	nodes[2].kill()
	killed.Close()
	select {
	case err = <-exited:
	case <-time.After(3 * time.Minute):
		err = errors.New("the chat has not ended")
	}
	if err != nil {
		t.Errorf("%v\n%s", err, read(t, log))
	}
}
