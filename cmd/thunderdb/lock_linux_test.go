package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/client/lock"
)

// lockProcess is a process in a session of its own. It has pipes or a terminal for its standard streams.
type lockProcess struct {
	t      *testing.T
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Reader
	unread string
}

// lockNode starts a node. The tests' locks last for an hour unless they are to be lost, so that a slow machine loses none.
func lockNode(t *testing.T) *servedNode {
	t.Helper()
	t.Parallel()
	n := serveNode(t, "n1")
	n.awaitCluster(settledWith(1))
	return n
}

func newLockProcess(t *testing.T, addr string, args []string) *lockProcess {
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(sig) { // The process must not inherit that from tests that run in the background.
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	p := &lockProcess{t: t, cmd: exec.CommandContext(ctx, args[0], args[1:]...)}
	p.cmd.Dir = t.TempDir()
	// The variables of other commands' --ttl and --wait must not apply.
	p.cmd.Env = append(os.Environ(), "THUNDERDB_ADDR="+addr, "THUNDERDB_LOCK_TTL=1h", "THUNDERDB_TTL=1s", "THUNDERDB_WAIT=true", "TERM=dumb")
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return p
}

func (p *lockProcess) start(output *os.File) {
	output.SetReadDeadline(time.Now().Add(3 * time.Minute))
	p.output = bufio.NewReader(output)
	if err := p.cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		output.Close()
		p.cmd.Wait()
	})
}

// startLock runs thunderdb lock with pipes.
func startLock(t *testing.T, addr string, args ...string) *lockProcess {
	t.Helper()
	return startWithPipes(t, addr, append([]string{"thunderdb", "lock"}, args...)...)
}

// startWithPipes runs any program.
func startWithPipes(t *testing.T, addr string, args ...string) *lockProcess {
	t.Helper()
	p := newLockProcess(t, addr, args)
	output, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	p.cmd.Stdout = writer
	p.cmd.Stderr = writer
	p.input, _ = p.cmd.StdinPipe()
	p.start(output)
	return p
}

// startOnTerminal runs any program on a new controlling terminal.
func startOnTerminal(t *testing.T, addr string, args ...string) *lockProcess {
	t.Helper()
	p := newLockProcess(t, addr, args)
	tty, control := openPTY(t)
	defer tty.Close()
	p.cmd.Stdin = tty
	p.cmd.Stdout = tty
	p.cmd.Stderr = tty
	p.cmd.SysProcAttr.Setctty = true
	p.input = control
	p.start(control)
	return p
}

func (p *lockProcess) send(text string) { io.WriteString(p.input, text) }

// await reads up to a match, and returns its groups.
func (p *lockProcess) await(pattern string) []string {
	p.t.Helper()
	wanted := regexp.MustCompile(pattern)
	for !wanted.MatchString(p.unread) {
		next, err := p.output.ReadByte()
		if err != nil {
			p.t.Fatalf("%v before %q in %q", err, pattern, p.unread)
		}
		p.unread += string(next)
	}
	groups := wanted.FindStringSubmatch(p.unread)[1:]
	p.unread = ""
	return groups
}

// expectExit returns the rest of the output, which ends only when all descendants have exited too.
func (p *lockProcess) expectExit(want int) string {
	p.t.Helper()
	rest, err := io.ReadAll(p.output)
	if err != nil && !errors.Is(err, syscall.EIO) { // A terminal ends with EIO.
		p.t.Fatalf("a descendant is still running: %v, after %q", err, rest)
	}
	p.cmd.Wait()
	if code := p.cmd.ProcessState.ExitCode(); code != want {
		p.t.Errorf("exit code %d, want %d, after %q", code, want, rest)
	}
	return string(rest)
}

func (n *servedNode) expectLock(name string, wantHeld bool) {
	n.t.Helper()
	_, err := lock.Inspect(n.t.Context(), n.db, name)
	if wantHeld && err != nil || !wantHeld && !errors.Is(err, client.ErrNotFound) {
		n.t.Errorf("lock %q: got %v, want held = %t", name, err, wantHeld)
	}
}

func TestLockRunsACommandAndExcludesOthers(t *testing.T) {
	n := lockNode(t)
	first := startLock(t, n.addr, "job", "--", "sh", "-c", `echo "$THUNDERDB_FENCING_TOKEN $*."; read code; exit $code`, "-", "--ttl", "-5", "$HOME")
	first.await(`^1 --ttl -5 \$HOME\.\n`)
	for _, wait := range []string{"0s", "1ms", "300ms"} {
		said := startLock(t, n.addr, "--wait", wait, "job", "--", "echo", "ran").expectExit(8)
		if !strings.Contains(said, fmt.Sprintf("process %d on ", first.cmd.Process.Pid)) || strings.Contains(said, "ran") {
			t.Errorf("--wait %s printed %q, want only the holder", wait, said)
		}
	}
	second := startLock(t, n.addr, "job", "--", "sh", "-c", `thunderdb put token $THUNDERDB_FENCING_TOKEN --ttl 1h`)
	first.send("42\n")
	if said := first.expectExit(42); said != "" {
		t.Errorf("unexpected output %q", said)
	}
	second.expectExit(0)
	n.expectValue("token", "2")
	n.expectLock("job", false)
}

func TestLockRejectsMistakesBeforeItTakesTheLock(t *testing.T) {
	n := lockNode(t)
	for line, want := range map[string]string{
		"job echo":              "then --",
		"-- echo":               "one NAME before --, but got 0",
		"job --":                "a command after --",
		"--ttl 1s job -- echo":  "at least 2s",
		"--wait -1s job -- env": "-1s",
	} {
		if said := startLock(t, n.addr, strings.Fields(line)...).expectExit(2); !strings.Contains(said, want) {
			t.Errorf("%s: got %q, want %q", line, said, want)
		}
	}
	if said := startLock(t, n.addr, "job", "--", "no-such-program").expectExit(1); !strings.Contains(said, "no-such-program") {
		t.Errorf("got %q, want the program's name", said)
	}
	n.expectValue("{job}:token", "")
}

func TestLockWaitsForARefusingAddressOnlyWithALimit(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for several retries")
	}
	t.Parallel()
	const refusing = "127.0.0.1:0"
	endless := startLock(t, refusing, "job", "--", "true")
	limited := startLock(t, refusing, "--wait", "1h", "job", "--", "true")
	endless.await("no node is listening")
	endless.expectExit(1)
	limited.await("waiting for lock")
	limited.cmd.Process.Signal(syscall.SIGINT)
	limited.await("interrupted")
	limited.expectExit(1)
}

// A script that expects a signal must block in wait. If a signal arrives just before dash blocks in read, its trap
// runs only when a line has been read.

func TestLockPassesOnSignalsAndOutlastsThem(t *testing.T) {
	n := lockNode(t)
	const script = `
		for s in INT TERM QUIT; do trap "echo got $s" $s; done
		exec 3<&0
		(trap "" INT TERM QUIT; echo ready; read line <&3; exit 0) &
		until wait $!; do :; done
		exit 9`
	p := startLock(t, n.addr, "job", "--", "sh", "-c", script)
	p.await("ready")
	for began := time.Now(); time.Since(began) < 3*repeatedSignal; { // Later signals would kill other commands.
		for name, sig := range map[string]syscall.Signal{"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "QUIT": syscall.SIGQUIT} {
			syscall.Kill(-p.cmd.Process.Pid, sig)
			p.await("^\ngot " + name)
		}
	}
	n.expectLock("job", true)
	p.send("\n")
	p.expectExit(9)
	n.expectLock("job", false)
}

func TestLockIsKeptForTheDescendantsOfASignalledShell(t *testing.T) {
	n := lockNode(t)
	const worker = `trap 'echo cleaning; read line; exit' TERM; (echo ready; exec sleep 600) & wait`
	for script, code := range map[string]int{
		`sh -c "$0"; echo unreachable`:                         128 + int(syscall.SIGTERM),
		`set -m; sh -c "$0" & wait; echo unreachable`:          128 + int(syscall.SIGTERM),
		`trap "exit 3" TERM; exec 3<&0; sh -c "$0" <&3 & wait`: 3,
	} {
		p := startLock(t, n.addr, "job", "--", "bash", "-c", script, worker)
		p.await("ready")
		p.cmd.Process.Signal(syscall.SIGTERM)
		p.await("cleaning")
		startLock(t, n.addr, "--wait", "200ms", "job", "--", "true").expectExit(8)
		p.send("\n")
		p.expectExit(code)
	}
}

// stubborn ignores SIGTERM, and has a child and an orphan in other sessions that do too.
const stubborn = `trap "" TERM; setsid sleep 600 & (setsid sleep 600 &); trap "echo got TERM" TERM; echo ready; while :; do wait; done`

func TestLockEndsAllDescendantsIfRenewalsFail(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a TTL")
	}
	n := lockNode(t)
	var isDown atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.addr})
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDown.Load() {
			http.Error(w, "the majority is down", http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer gateway.Close()
	p := startLock(t, gateway.URL, "--ttl", "10s", "job", "--", "sh", "-c", stubborn)
	p.await("ready")
	isDown.Store(true)
	said := p.expectExit(1)
	if !regexp.MustCompile(`(?s)got TERM.*stopped the command.*the majority is down`).MatchString(said) {
		t.Errorf("got %q, want SIGTERM and then the cause", said)
	}
}

func TestLockEndsAllDescendantsIfItIsKilled(t *testing.T) {
	n := lockNode(t)
	killed := startLock(t, n.addr, "killed", "--", "sh", "-c", stubborn)
	killed.await("ready")
	killed.cmd.Process.Signal(syscall.SIGTERM)
	killed.await("got TERM") // Its arrival shows that the start is complete.
	syscall.Kill(-killed.cmd.Process.Pid, syscall.SIGKILL)
	killed.expectExit(-1)
}

func TestLockEndsAChainOfShortLivedProcesses(t *testing.T) {
	n := lockNode(t)
	p := startLock(t, n.addr, "job", "--", "sh", "-c", `echo 'sh link &' >link; sh link; echo ready`)
	p.await("ready")
	startLock(t, n.addr, "--wait", "0s", "job", "--", "true").expectExit(8)
	p.cmd.Process.Kill()
	p.expectExit(-1)
}

func TestLockEndsAllDescendantsIfItIsStopped(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a TTL")
	}
	n := lockNode(t)
	for name, sign := range map[string]int{"alone": 1, "with its group": -1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stopped := startLock(t, n.addr, "--ttl", "10s", name, "--", "sh", "-c", stubborn)
			stopped.await("ready")
			stopped.cmd.Process.Signal(syscall.SIGTERM)
			stopped.await("got TERM") // Its arrival shows that the start is complete.
			syscall.Kill(sign*stopped.cmd.Process.Pid, syscall.SIGSTOP)
			stopped.await("got TERM")
			syscall.Kill(sign*stopped.cmd.Process.Pid, syscall.SIGCONT)
			stopped.await("stopped the command")
			stopped.expectExit(1)
		})
	}
}

func TestLockEndsTheCommandIfItsSupervisorIsKilled(t *testing.T) {
	n := lockNode(t)
	p := startLock(t, n.addr, "job", "--", "sh", "-c", `trap "echo child of $PPID." INT; setsid sleep 600 & echo ready; wait; wait`)
	p.await("ready")
	p.cmd.Process.Signal(syscall.SIGINT) // Its arrival shows that the start is complete.
	supervisor, _ := strconv.Atoi(p.await(`child of (\d+)\.`)[0])
	syscall.Kill(supervisor, syscall.SIGKILL)
	p.await("supervisor has")
	p.expectExit(1)
	n.expectLock("job", false)
}

func TestLockRunsAScriptWithoutShebang(t *testing.T) {
	n := lockNode(t)
	const script = `printf 'echo "worked with $1."; exit 7' >job; chmod +x job; exec thunderdb lock job -- ./job "a b"`
	p := startWithPipes(t, n.addr, "sh", "-c", script)
	p.await(`worked with a b\.`)
	p.expectExit(7)
}

func TestLockPassesOnOnlyTheInheritedDescriptors(t *testing.T) {
	n := lockNode(t)
	const script = `exec 3</dev/null 7</dev/null; sh -c "$0"; thunderdb lock job -- sh -c "$0"`
	said := startWithPipes(t, n.addr, "sh", "-c", script, "ls -m /proc/self/fd").expectExit(0)
	if without, with, _ := strings.Cut(said, "\n"); with != without+"\n" {
		t.Errorf("the command has the descriptors %q, want %q", with, without)
	}
}

func TestLockNamesTheHolderAfterALongWait(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for some seconds")
	}
	n := lockNode(t)
	holder := startLock(t, n.addr, "job", "--", "sh", "-c", "echo ready; read line")
	holder.await("ready")
	waiter := startLock(t, n.addr, "job", "--", "true")
	waiter.await(fmt.Sprintf(`waiting for lock "job": held by another owner: "process %d on .*", with token 1\n`, holder.cmd.Process.Pid))
	holder.send("\n")
	holder.expectExit(0)
	waiter.expectExit(0)
}

func TestLockSharesTheTerminal(t *testing.T) {
	n := lockNode(t)
	const script = `
		trap 'echo "got INT."; kill $!' INT
		(echo ready; exec sleep 600) &
		wait
		until read line; do :; done
		echo "read $line."`
	for _, redirection := range []string{"", `| (trap "" INT; cat)`} {
		p := startOnTerminal(t, n.addr, "sh", "-c", `trap : INT; thunderdb lock job -- sh -c "read first; $0" `+redirection+`; read after; echo "then $after."`, script)
		p.send("first\n")
		p.await("ready")
		p.send("\x03")
		p.await(`got INT\.`)
		p.send("one\n")
		if between := p.await(`(?s)^(.*)read one\.`)[0]; strings.Contains(between, "INT") {
			t.Errorf("Ctrl-C arrived twice: %q", between)
		}
		p.send("two\n")
		p.await(`then two\.`)
		p.expectExit(0)
	}
}

func TestLockIsAJobOfItsShell(t *testing.T) {
	n := lockNode(t)
	shell := startOnTerminal(t, n.addr, "bash", "--norc", "--noediting", "-i")
	shell.send(`thunderdb lock job -- sh -c 'echo "child of $$."; read line; echo "read $line."'` + "\n")
	command := shell.await(`child of (\d+)\.`)[0]
	shell.send("\x1a")
	shell.await("Stopped")
	// The shell waits only for its own child. Until the command has stopped too, its read can take what is typed.
	startWithPipes(t, "", "sh", "-c", "until grep -q '^State:.T' /proc/$0/status; do sleep 0.02; done", command).expectExit(0)

	shell.send("thunderdb lock job -- true\n")
	shell.await("waiting for lock")
	shell.send("\x03")
	shell.await("interrupted")

	shell.send("fg\nagain\n")
	shell.await(`read again\.`)
	shell.send("exit\n")
	shell.expectExit(0)
	n.expectLock("job", false)
}

func TestCtrlCEndsTheScriptThatCalledLock(t *testing.T) {
	n := lockNode(t)
	for _, redirection := range []string{"", "</dev/null"} {
		p := startOnTerminal(t, n.addr, "bash", "-c", `thunderdb lock job -- sh -c "echo ready; exec sleep 600" `+redirection+`; echo next step`)
		p.await("ready")
		p.send("\x03")
		if said := p.expectExit(-1); strings.Contains(said, "next step") {
			t.Errorf("%q: the script went on", redirection)
		}
		n.expectLock("job", false)
	}
}

func TestLockReturnsTheTerminalToAPager(t *testing.T) {
	n := lockNode(t)
	shell := startOnTerminal(t, n.addr, "bash", "--norc", "--noediting", "-i")
	shell.send(`thunderdb lock job -- sh -c 'echo token $THUNDERDB_FENCING_TOKEN >&2; read a; yes $a' | ` +
		`(read a; echo "got $a."; read b </dev/tty; echo "got $b."); exit` + "\n")
	shell.await("token 1")
	shell.send("one\n")
	shell.await(`got one\.`)
	shell.send("two\n")
	shell.await(`got two\.`)
	shell.expectExit(0)
}
