package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// tokenFile is the file of a node's --token.
func (n *node) tokenFile() string { return filepath.Join(filepath.Dir(n.log), "token") }

func (n *node) writeTokens(tokens ...string) {
	n.t.Helper()
	write(n.t, n.tokenFile(), strings.Join(tokens, "\n")+"\n")
}

// replaceTokens waits until nodes have read theirs.
func replaceTokens(t *testing.T, nodes []*node, tokens ...string) {
	t.Helper()
	const taken = "reloaded the --token file"
	before := map[*node]int{}
	for _, n := range nodes {
		before[n] = strings.Count(n.logText(), taken)
		n.writeTokens(tokens...)
	}
	await(t, time.Minute, func() error {
		for _, n := range nodes {
			if strings.Count(n.logText(), taken) == before[n] {
				return fmt.Errorf("%s does not take its tokens", n.name)
			}
		}
		return nil
	})
}

// A cluster without a token gets one by a restart of each node and two changes of a file, as
// docs/operate/security.md says. No request fails of clients that try another node while one restarts, and
// then who has no token is served nothing.
func TestOpenClusterGetsAToken(t *testing.T) {
	t.Parallel()
	const token = "the-first-token-of-the-cluster"
	nodes := durable(t, 3)
	spy := eavesdrop(t, nodes)
	var db shared
	for _, n := range nodes {
		db.addrs = append(db.addrs, n.ip+":8080")
		n.start()
	}
	awaitMembers(t, nodes, 3)
	spy.expectReadable(nodes, "n1-n2", "n1-n3", "n2-n3")
	db.use(t, client.Options{Tries: 10, RepeatWrites: true})
	l := startSteady(t, func(int) *client.Client { return db.Load() })
	defer l.end()
	for _, n := range nodes {
		n.writeTokens("none", token)
		n.args = append(n.args, "--token", "@"+n.tokenFile())
	}
	l.restart(nodes)

	db.use(t, client.Options{Tries: 1})
	replaceTokens(t, nodes, token, "none")
	shows := client.Options{Tries: 1, Token: token}
	db.use(t, shows)
	l.more(100)
	replaceTokens(t, nodes, token)
	l.more(100)
	l.end()
	for _, n := range nodes {
		n.opts = shows
		expect(t, 401, http.MethodGet, n.key("k"), "")
		if strings.Contains(n.logText(), "a different gossip key") {
			t.Errorf("%s has refused another node", n.name)
		}
	}
	awaitMembers(t, nodes, 3)
	spy.expectReadable(nodes) // The connections are older than the last change of the file.
}
