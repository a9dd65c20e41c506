package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

var (
	// alarm matches the log lines that would worry an operator.
	alarm = regexp.MustCompile(`\[WARN\]|\[ERROR\]|ignoring another cluster`)
	// trueAlarm matches those that can be right although nothing has failed.
	trueAlarm = regexp.MustCompile(strings.Join([]string{
		// A busy machine can starve a node.
		"slower than its peers", "is overloaded", "has not joined a cluster yet", "waiting for the store to open",
		"cannot reach the peer ports", "no longer the transaction executor", starved,
		// Too few members are left.
		"no failure will be tolerated", "stay in the journal", "stay claimed until",
	}, "|"))
	// falseWarning matches the kinds of status problem that neither load nor the machine can explain.
	falseWarning      = regexp.MustCompile(`^(store_moved|other_cluster|wrong_seed|token_mismatch|old_copy|data_loss|force_removed)$`)
	destructiveAdvice = regexp.MustCompile(`forget|--force|--replace|thunderdb recover|empty store`)
)

// starved is logged if a member has not answered for seconds. The advice for a failed member is then correct.
const starved = "node down: its replicas are unavailable"

// watchQuiet polls the status of nodes, which need not be running. The function that it returns stops that, and
// fails the test if a status or the given logs had a false warning or destructive advice.
func watchQuiet(t *testing.T, nodes ...*node) (check func(logs string)) {
	ctx, cancel := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	t.Cleanup(polling.Wait)
	var warnings, advice sync.Map // They hold one example of each kind of problem.
	for _, n := range nodes {
		polling.Go(func() {
			for range sleep.Ticks(ctx, 10*time.Millisecond) { // A node's first answer matters most.
				state, err := n.status()
				if err != nil {
					continue
				}
				if len(state.Foreign) > 0 {
					warnings.Store("foreign", state.Foreign)
				}
				for _, p := range state.Problems {
					if falseWarning.MatchString(p.Kind) {
						warnings.Store(p.Kind, p)
					}
					if destructiveAdvice.MatchString(p.Do) {
						advice.Store(p.Kind, p)
					}
				}
				sleep.For(ctx, statusInterval)
			}
		})
	}
	return func(logs string) {
		t.Helper()
		cancel()
		polling.Wait()
		for line := range strings.Lines(logs) {
			if alarm.MatchString(line) && !trueAlarm.MatchString(line) {
				t.Errorf("false alarm in a log: %s", line)
			}
		}
		for kind, p := range warnings.Range {
			t.Errorf("false warning in the status: %s: %+v", kind, p)
		}
		if strings.Contains(logs, starved) {
			t.Log("the advice is not checked, because a node was taken for failed")
			return
		}
		for _, p := range advice.Range {
			t.Errorf("destructive advice: %+v", p)
		}
	}
}

// busyClient sends requests on a keep-alive connection.
type busyClient struct {
	addr string
	// exchange makes one request, and reports whether the server has said that it was the last.
	exchange func(net.Conn, *bufio.Reader) (last bool, err error)
}

func exchangeHTTP(conn net.Conn, in *bufio.Reader) (last bool, err error) {
	fmt.Fprintf(conn, "PUT /v1/kv/busy HTTP/1.1\r\nHost: %s\r\nContent-Length: 0\r\n\r\n", conn.RemoteAddr())
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return false, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.Close, err
}

// exchangeRedis checks the connection before it is reused, as connection pools do. It needs Linux.
func exchangeRedis(conn net.Conn, in *bufio.Reader) (last bool, err error) {
	io.WriteString(conn, "SET busy 1\r\n")
	_, err = in.ReadString('\n')
	return socket.Of(conn).HungUp, err
}

// run makes requests until the last one, and calls answered after each.
func (c busyClient) run(ctx context.Context, answered func()) error {
	// A server may close a connection that has been idle for this long, as it can be on a busy machine.
	const idle = 500 * time.Millisecond
	previous := time.Now()
	conn, err := net.Dial("tcp", c.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	for sleep.For(ctx, 5*time.Millisecond) {
		began := time.Now()
		last, err := c.exchange(conn, in)
		if err != nil && time.Since(previous) < idle {
			return err
		}
		if err != nil || last {
			break
		}
		answered()
		previous = began
	}
	return nil
}

// stopWhileBusy calls stop while each client uses several connections, and fails the test if a request gets no answer.
func stopWhileBusy(t *testing.T, stop func(), clients ...busyClient) {
	t.Helper()
	var connecting, running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, c := range clients {
		for range 4 {
			connecting.Add(1)
			running.Go(func() {
				connected := sync.OnceFunc(connecting.Done)
				defer connected()
				if err := c.run(t.Context(), connected); err != nil {
					t.Errorf("a request to %s got no answer: %v", c.addr, err)
				}
			})
		}
	}
	connecting.Wait()
	stop()
	running.Wait()
}
