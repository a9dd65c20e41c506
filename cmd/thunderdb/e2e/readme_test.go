package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// fencedBlock matches the README's sh blocks, which start nodes, and its console blocks, which use them.
var fencedBlock = regexp.MustCompile("(?s)```(sh|console)\n(.*?)```")

// The README's commands run in order as they are written, except for the loopback address.
func TestReadmeCommandsRunAsWritten(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl", "redis-cli")
	page := read(t, "../../../README.md")
	if first := regexp.MustCompile("(?m)^(```|    ).*\n.*").FindString(page); first != "```sh\ngo run ./cmd/thunderdb demo" {
		t.Fatalf("the README's first command is %q, want one that needs only Go", first)
	}
	first := newNodes(t, 1)[0]
	term := terminal{t, first.ip}
	fourth := &node{t: t, base: "http://" + term.ip + ":8083"}
	checkQuiet := watchQuiet(t, first, fourth)
	var started []startedCommand
	typed := 0
	for _, block := range fencedBlock.FindAllStringSubmatch(page, -1) {
		if block[1] == "sh" {
			started = append(started, term.startNodes(block[2]))
		}
		for _, step := range tour(block[0]) {
			term.check(step)
			typed++
		}
	}
	if len(started) < 2 || typed < 3 {
		t.Fatalf("the README starts %d programs and has %d further commands", len(started), typed)
	}
	// The fourth node may have joined too soon for the gossip about the others, which it then gets at the next push/pull.
	awaitMembers(t, []*node{first, fourth}, 4)
	term.check(step{
		command: "go run ./cmd/thunderdb status --wait --addr 127.0.0.1:8083",
		want:    regexp.MustCompile(`(?s)^OK: .*n1 alive 127.0.0.1:8080 .*n2 alive 127.0.0.1:8081 .*n3 alive 127.0.0.1:8082 `),
	})

	// The fourth node gets Ctrl-C, starts again, and leaves.
	stopWhileBusy(t, started[1].interrupt, busyClient{term.ip + ":8083", exchangeHTTP})
	started = append(started, term.startNodes(started[1].line))
	awaitMembers(t, []*node{first, fourth}, 4)
	fourth.succeed("leave")
	awaitMembers(t, []*node{first}, 3)
	var logs strings.Builder
	for _, command := range started {
		logs.WriteString(read(t, command.log))
	}
	checkQuiet(logs.String())
}

// startedCommand is a command that runs nodes.
type startedCommand struct {
	line      string
	log       string // It is the file with the output.
	interrupt func() // It presses Ctrl-C, and waits for the exit.
}

// terminal runs commands in the repository's root, with its own address in place of 127.0.0.1.
type terminal struct {
	t  *testing.T
	ip string
}

func (term terminal) command(line string) *exec.Cmd {
	// The first function hides a thunderdb that is installed on this machine. With the second, redis-cli prints as in a terminal.
	const functions = "thunderdb() { return 127; }\nredis-cli() { command redis-cli -h 127.0.0.1 --no-raw \"$@\"; }\n"
	shell := exec.Command("bash", "-c", strings.ReplaceAll(functions+line, "127.0.0.1", term.ip))
	shell.Dir = "../../.."
	shell.Env = append(os.Environ(), "THUNDERDB_HTTP="+term.ip+":8080", "THUNDERDB_REDIS="+term.redisFor(line), "THUNDERDB_ADDR="+term.ip+":8080")
	if strings.Contains(line, " serve ") {
		// The node would choose these ports on 127.0.0.1, as TestFirstClusterSurvivesRestarts checks.
		shell.Env = append(shell.Env, "THUNDERDB_HTTP="+term.ip+":8083", "THUNDERDB_GOSSIP="+term.ip+":7976", "THUNDERDB_PEER="+term.ip+":7977")
	}
	return shell
}

// redisFor keeps the demo from taking the Redis ports of localhost.
func (term terminal) redisFor(line string) string {
	if strings.Contains(line, " demo") {
		return term.ip + ":6379"
	}
	return ""
}

// startNodes runs a command until the test ends, and waits until it reports that its nodes are up.
func (term terminal) startNodes(line string) startedCommand {
	t := term.t
	t.Helper()
	shell, log := term.command(line), filepath.Join(t.TempDir(), "log")
	shell.Env = append(shell.Env, "GOTMPDIR="+t.TempDir()) // a killed go run does not clean up
	shell.SysProcAttr = ownGroup()                         // go run starts the program as a child
	if err := launch.Start(shell, log); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if shell.ProcessState == nil {
			killGroup(shell.Process)
			shell.Wait()
		}
		if t.Failed() {
			postmortemOf(t).keep("terminal", read(t, log))
		}
	})
	up := regexp.MustCompile(`3 nodes are up| ready: `)
	await(t, 5*time.Minute, func() error {
		if output := read(t, log); !up.MatchString(output) {
			return fmt.Errorf("$ %s%s", line, output)
		}
		return nil
	})
	interrupt := func() {
		if err := signalPID(-shell.Process.Pid, syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		shell.Wait()
	}
	return startedCommand{line: line, log: log, interrupt: interrupt}
}

// check runs a step and compares its output with the README's.
func (term terminal) check(s step) {
	term.t.Helper()
	out, err := term.command(s.command).Output()
	got := plain(strings.ReplaceAll(string(out), term.ip, "127.0.0.1"))
	if err != nil || !s.want.MatchString(got) {
		term.t.Errorf("$ %s\n%s\n(%v) want, by the README:\n%v", s.command, got, err, s.want)
	}
}

// step is a command and what it prints.
type step struct {
	on      string // the machine that it is typed on, as in n2$; "" where that does not matter
	command string
	want    *regexp.Regexp
}

// prompt begins a command in a document.
var prompt = regexp.MustCompile(`(?m)^(\w*)\$ (.*)\n`)

// anyLines is … alone on a line.
var anyLines = regexp.MustCompile(`^…\n|\n…`)

// tour returns the steps of a document's console blocks. In what they print, … stands for
// anything, and for any lines where it is alone on one.
func tour(text string) []step {
	var steps []step
	for _, block := range strings.Split(text, "```console\n")[1:] {
		block, _, _ = strings.Cut(block, "```")
		typed := prompt.FindAllStringSubmatchIndex(block, -1)
		for i, at := range typed {
			end := len(block)
			if i+1 < len(typed) {
				end = typed[i+1][0]
			}
			pattern := regexp.QuoteMeta(plain(block[at[1]:end]))
			pattern = anyLines.ReplaceAllString(pattern, "(?s:.*)")
			pattern = strings.ReplaceAll(pattern, "…", ".*")
			steps = append(steps, step{block[at[2]:at[3]], block[at[4]:at[5]], regexp.MustCompile("^" + pattern + "$")})
		}
	}
	return steps
}

// spaces are what separates columns, whose width depends on what they hold.
var spaces = regexp.MustCompile(`[ \r]+`)

// plain returns a text without what tells nothing.
func plain(text string) string {
	return strings.TrimSpace(strings.ReplaceAll(spaces.ReplaceAllString(text, " "), " \n", "\n"))
}
