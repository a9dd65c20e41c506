package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// eavesdropper relays the peer connections of a cluster, and records them.
type eavesdropper struct {
	t *testing.T

	mu      sync.Mutex // guards the contents of all recordings, too
	records []*recording
}

// recording is what has crossed one connection, in both directions.
type recording struct {
	mu   *sync.Mutex
	seen []byte
}

func (r *recording) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen = append(r.seen, b...)
	return len(b), nil
}

// eavesdrop makes nodes that have not started yet reach each other through a relay.
func eavesdrop(t *testing.T, nodes []*node) *eavesdropper {
	e := &eavesdropper{t: t}
	for _, n := range nodes {
		l, err := net.Listen("tcp", n.ip+":0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		n.args = append(n.args, "--peer-advertise", l.Addr().String())
		go func() {
			for {
				caller, err := l.Accept()
				if err != nil {
					return
				}
				go e.relay(caller, n.ip+":7947")
			}
		}()
	}
	return e
}

func (e *eavesdropper) relay(caller net.Conn, target string) {
	defer caller.Close()
	callee, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	r := &recording{mu: &e.mu}
	e.mu.Lock()
	e.records = append(e.records, r)
	e.mu.Unlock()
	go func() {
		defer callee.Close()
		io.Copy(callee, io.TeeReader(caller, r))
	}()
	io.Copy(caller, io.TeeReader(callee, r))
}

var senderHeader = regexp.MustCompile(`Thunderdb-From: (\w+)`)

// readable writes, reads and exports new keys through each node. It returns the pairs of nodes between which they
// could be read, such as "n1-n2", in sorted order.
func (e *eavesdropper) readable(nodes []*node) (pairs []string) {
	e.t.Helper()
	secret := rand.Text()
	for _, n := range nodes {
		opts := n.opts
		opts.Tries = 10
		opts.RepeatWrites = true
		c, err := opts.New(n.base)
		if err != nil {
			e.t.Fatal(err)
		}
		defer c.Close()
		for i := range 20 { // Each node coordinates some of them.
			key := fmt.Sprint(secret, i)
			if _, err := c.Put(e.t.Context(), key, []byte(secret)); err != nil {
				e.t.Fatal(err)
			}
			if _, err := c.Get(e.t.Context(), key); err != nil {
				e.t.Fatal(err)
			}
		}
		export := []string{"export", secret}
		if opts.Token != "" {
			export = append(export, "--token", opts.Token)
		}
		if out, errs, _ := n.try(export...); strings.Count(out, secret) < 20 {
			e.t.Fatalf("export through %s: %s%s", n.name, out, errs)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.records {
		if !bytes.Contains(r.seen, []byte(secret)) {
			continue
		}
		var ends []string
		for _, match := range senderHeader.FindAllSubmatch(r.seen, -1) {
			ends = append(ends, string(match[1]))
		}
		slices.Sort(ends)
		pairs = append(pairs, strings.Join(slices.Compact(ends), "-"))
	}
	slices.Sort(pairs)
	return slices.Compact(pairs)
}

// expectReadable fails the test unless data can be read between exactly these pairs of nodes.
func (e *eavesdropper) expectReadable(nodes []*node, want ...string) {
	e.t.Helper()
	if got := e.readable(nodes); !slices.Equal(got, want) {
		e.t.Errorf("an eavesdropper reads the data between %q, want %q", got, want)
	}
}

// No connection is readable at any step. No request fails, and no node warns.
func TestTokenEncryptsThroughUpgradeRollbackAndRotation(t *testing.T) {
	t.Parallel()
	earlier := lastRelease(t).program(t)
	nodes := durable(t, 3)
	spy := eavesdrop(t, nodes)
	var db shared
	token := rand.Text()
	for _, n := range nodes {
		db.addrs = append(db.addrs, n.ip+":8080")
		n.writeTokens(token)
		n.args = append(n.args, "--token", "@"+n.tokenFile())
		n.program = earlier
		n.holdLevel(true)
		n.start()
	}
	useToken := func() {
		opts := client.Options{Token: token, Tries: 10, RepeatWrites: true}
		db.use(t, opts)
		for _, n := range nodes {
			n.opts = opts
		}
	}
	useToken()
	awaitMembers(t, nodes, 3)
	load := startSteady(t, func(int) *client.Client { return db.Load() })
	defer load.end()
	roll := func(n *node, program string) {
		n.restartAs(program)
		awaitMembers(t, nodes, 3)
		load.more(50)
	}
	// rotate replaces the token. One node restarts while the first lines differ, so that it makes new connections.
	rotate := func(restarted *node) {
		old := token
		token = rand.Text()
		replaceTokens(t, nodes, old, token)
		replaceTokens(t, []*node{restarted}, token, old)
		roll(restarted, restarted.program)
		replaceTokens(t, slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == restarted }), token, old)
		useToken()
		load.more(50)
		replaceTokens(t, nodes, token)
	}
	spy.expectReadable(nodes)

	roll(nodes[0], binary)
	roll(nodes[1], binary)
	rotate(nodes[1])
	spy.expectReadable(nodes)
	roll(nodes[2], binary)
	spy.expectReadable(nodes)

	roll(nodes[0], earlier)
	spy.expectReadable(nodes)
	roll(nodes[0], binary)
	spy.expectReadable(nodes)

	load.end()
	for _, n := range nodes {
		for line := range strings.Lines(n.logText()) {
			if alarm.MatchString(line) && !trueAlarm.MatchString(line) {
				t.Errorf("false alarm in the log of %s: %s", n.name, line)
			}
		}
	}
}
