package e2e

import (
	"os/exec"
	"slices"
	"testing"
	"time"
)

func TestNodeReachesItselfWithoutTheProxy(t *testing.T) {
	t.Parallel()
	h := newSite(t, 1).hosts[0]
	const deadProxy = "HTTP_PROXY=http://127.0.0.1:3128"
	serve := []string{deadProxy, "NO_PROXY=localhost", binary, "serve", "--http", h.ip + ":8080", "--insecure", "--backup", "backups"}
	startUntilCleanup(t, exec.Command(h.enter[0], slices.Concat(h.enter[1:], serve)...))
	await(t, time.Minute, func() error {
		_, err := h.try("ls backups/*/manifest.json")
		return err
	})
	h.sh("%s NO_PROXY=localhost no_proxy= thunderdb health --probe live --addr %s:8080", deadProxy, h.ip)
}

func TestCommandsInComposeReachTheirNetworkWithoutTheProxy(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	s.hosts[0].serve()
	cli := s.hosts[1]
	cli.awaitText("thunderdb status --addr 10.77.0.1:8080", "OK")
	const keys = "no_proxy= HTTP_PROXY=http://127.0.0.1:3128 thunderdb keys --addr 10.77.0.1:8080"
	if out, err := cli.try(keys); err == nil {
		t.Errorf("the proxy was not used: %s", out)
	}
	cli.sh("THUNDERDB_DEPLOYMENT=compose " + keys)
}
