package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// tree returns a process and its descendants, parents first.
func tree(pid int) []int {
	pids := []int{pid}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for _, field := range strings.Fields(string(children)) {
			child, _ := strconv.Atoi(field)
			pids = append(pids, tree(child)...)
		}
	}
	return pids
}

func signalEach(pids []int, sig syscall.Signal) {
	for _, pid := range pids {
		syscall.Kill(pid, sig)
	}
}

// awaitReaped waits until a command has exited, and its supervisor has noticed.
func (p *lockProcess) awaitReaped(pid string) {
	p.t.Helper()
	startWithPipes(p.t, "", "sh", "-c", "while test -e /proc/$0; do sleep 0.02; done", pid).expectExit(0)
}

func TestLockIsKeptUntilTheDescendantsHaveEnded(t *testing.T) {
	n := lockNode(t)
	const script = `
		trap "exit 3" INT TERM HUP USR1
		exec 3<&0
		(trap "" INT TERM HUP USR1; echo "child of $$."; read line <&3) &
		wait`
	for name, end := range map[string]func(p *lockProcess, command int){
		"Ctrl-C":                   func(p *lockProcess, _ int) { p.send("\x03") },
		"SIGTERM below the caller": func(p *lockProcess, _ int) { signalEach(tree(p.cmd.Process.Pid)[1:], syscall.SIGTERM) },
		"its own exit":             func(_ *lockProcess, command int) { syscall.Kill(command, syscall.SIGUSR1) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startOnTerminal(t, n.addr, "thunderdb", "lock", name, "--", "sh", "-c", script)
			command := p.await(`child of (\d+)\.`)[0]
			pid, _ := strconv.Atoi(command)
			end(p, pid)
			p.awaitReaped(command)
			startLock(t, n.addr, "--wait", "300ms", name, "--", "true").expectExit(8)
			p.send("\n")
			p.expectExit(3)
			n.expectLock(name, false)
		})
	}
}

func TestLockIsNotKeptForADaemon(t *testing.T) {
	n := lockNode(t)
	// The daemon starts its session only after the command has exited.
	const script = `exec 3<&0; (echo "child of $$."; read line; exec setsid sh -c 'read line; echo "alive."') <&3 &`
	p := startWithPipes(t, n.addr, "sh", "-c", `thunderdb lock job -- sh -c "$0"; echo "exit $?."`, script)
	p.awaitReaped(p.await(`child of (\d+)\.`)[0])
	p.send("\n")
	p.await(`exit 0\.`)
	n.expectLock("job", false)
	p.send("\n")
	p.await(`alive\.`)
	p.expectExit(0)
}

func TestLockNamesTheBackgroundProcessThatItWaitsFor(t *testing.T) {
	n := lockNode(t)
	const script = `exec 3<&0; (printf 'a\033[2Jb' >/proc/self/comm; read line) <&3 & echo "started $!."`
	p := startLock(t, n.addr, "job", "--", "sh", "-c", script)
	child := p.await(`started (\d+)\.`)[0]
	p.await(`waiting for ` + child + ` "a\\x1b\[2Jb"`)
	n.expectLock("job", true)
	p.send("\n")
	p.expectExit(0)
}

// The worker of su, for example, has its own session.
func TestLockIsKeptForASessionWhoseParentASignalHasEnded(t *testing.T) {
	n := lockNode(t)
	const script = `setsid -w sh -c 'trap "echo got TERM." TERM; echo "child of $PPID."; read line || read line'; :`
	p := startLock(t, n.addr, "job", "--", "sh", "-c", script)
	command := p.await(`child of (\d+)\.`)[0]
	p.cmd.Process.Signal(syscall.SIGTERM)
	p.await(`got TERM\.`)
	p.awaitReaped(command)
	p.await("still have the lock")
	startLock(t, n.addr, "--wait", "300ms", "job", "--", "true").expectExit(8)
	p.send("\n")
	p.expectExit(128 + int(syscall.SIGTERM))
}

func TestLockSparesABackgroundDaemonAndItsZombie(t *testing.T) {
	n := lockNode(t)
	const script = `exec 3<&0; (true & exec setsid sh -c 'echo ready; exec head -n 1') <&3 & wait`
	p := startWithPipes(t, n.addr, "sh", "-c", `trap : TERM; thunderdb lock job -- sh -c "$0"; echo "exit $?."`, script)
	p.await("ready")
	syscall.Kill(-p.cmd.Process.Pid, syscall.SIGTERM)
	p.await(`exit 143\.`)
	n.expectLock("job", false)
	p.send("alive.\n")
	p.await(`alive\.`)
	p.expectExit(0)
}

func TestCtrlCReachesACommandThatHasItsOwnProcessGroup(t *testing.T) {
	n := lockNode(t)
	p := startOnTerminal(t, n.addr, "thunderdb", "lock", "job", "--", "timeout", "600", "sh", "-c", `trap "exit 3" INT; echo ready; while :; do sleep 1; done`)
	p.await("ready")
	p.send("\x03")
	p.expectExit(3)
}

func TestLostLockEndsTheCommandThoughItsSupervisorIsStopped(t *testing.T) {
	n := lockNode(t)
	p := startLock(t, n.addr, "--ttl", "4s", "job", "--", "sh", "-c", `echo "child of $PPID."; read line`)
	supervisor, _ := strconv.Atoi(p.await(`child of (\d+)\.`)[0])
	syscall.Kill(supervisor, syscall.SIGSTOP)
	n.expectSuccess("delete", "{job}:lock")
	p.expectExit(1)
}

// reporter prints the signals that it gets until it reads a line.
const reporter = `
	for s in TERM HUP USR1 USR2; do trap "echo got $s." $s; done
	exec 3<&0
	(trap "" TERM HUP USR1 USR2; echo "child of $$."; read line <&3) &
	until wait $!; do :; done`

func TestLockPassesOnSignalsThatOnlyItGets(t *testing.T) {
	n := lockNode(t)
	p := startLock(t, n.addr, "job", "--", "sh", "-c", reporter)
	p.await("child of")
	for _, sig := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGTERM} {
		p.cmd.Process.Signal(sig)
		p.await("got " + strings.TrimPrefix(unix.SignalName(sig), "SIG"))
	}
	p.send("\n")
	p.expectExit(0)
}

func TestLockDoesNotRepeatASignal(t *testing.T) {
	n := lockNode(t)
	for name, send := range map[string]func(caller int){
		"to the group":   func(caller int) { syscall.Kill(-caller, syscall.SIGTERM) },
		"parents first":  func(caller int) { signalEach(tree(caller), syscall.SIGTERM) },
		"children first": func(caller int) { signalEach(reversed(tree(caller)), syscall.SIGTERM) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// A pause of this test between two processes makes two signals of one, so one of several runs has to suffice.
			var said string
			for range 5 {
				p := startLock(t, n.addr, name, "--", "sh", "-c", reporter)
				p.await("child of")
				send(p.cmd.Process.Pid)
				p.await("got TERM")
				p.cmd.Process.Signal(syscall.SIGHUP) // It is passed on after SIGTERM would be.
				said = p.await(`(?s)^(.*)got HUP`)[0]
				p.send("\n")
				said += p.expectExit(0)
				if !strings.Contains(said, "TERM") {
					return
				}
			}
			t.Errorf("SIGTERM arrived again: %q", said)
		})
	}
}

func reversed(pids []int) []int {
	slices.Reverse(pids)
	return pids
}

func TestLockKeepsSignalsIgnored(t *testing.T) {
	n := lockNode(t)
	const script = `
		trap : INT QUIT HUP
		exec 3<&0
		nohup thunderdb lock job -- sh -c 'echo ready; read line; echo "survived."' <&3 &
		until wait $!; do test $? -gt 128 || exit; done`
	p := startWithPipes(t, n.addr, "sh", "-c", script)
	p.await("ready")
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP} {
		syscall.Kill(-p.cmd.Process.Pid, sig)
	}
	startLock(t, n.addr, "--wait", "300ms", "job", "--", "true").expectExit(8)
	p.send("\n")
	p.await(`survived\.`)
	p.expectExit(0)
}

func TestLockLetsAWrappedPromptReadInAPipeline(t *testing.T) {
	n := lockNode(t)
	for name, wrapper := range map[string]string{"timeout": "timeout --foreground 600", "nested": "thunderdb lock inner --"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shell := startOnTerminal(t, n.addr, "bash", "--norc", "--noediting", "-i")
			const ask = `sh -c 'echo token $THUNDERDB_FENCING_TOKEN; read reply </dev/tty; echo "got $reply."'`
			shell.send(fmt.Sprintf("thunderdb lock %s -- %s %s | cat; exit\n", name, wrapper, ask))
			shell.await("token 1")
			shell.send("yes\n")
			shell.await(`got yes\.`)
			shell.expectExit(0)
		})
	}
}

func TestCtrlZDoesNotSuspendALockThatNoShellCouldContinue(t *testing.T) {
	n := lockNode(t)
	p := startOnTerminal(t, n.addr, "thunderdb", "lock", "job", "--", "sh", "-c", reporter)
	p.await("child of")
	p.cmd.Process.Signal(syscall.SIGHUP)
	p.await("got HUP") // Its arrival shows that the start is complete.
	p.send("\x1a\n")
	p.expectExit(0)
}
