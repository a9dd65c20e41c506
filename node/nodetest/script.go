package nodetest

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// A script describes a scenario as text. It consists of blocks of commands, one per line, and each block is
// followed by "----" and its expected output. Lines that begin with # are comments. The test flag -rewrite
// replaces the expected output with the actual output.
//
//	nodes n1 n2 n3
//	put n1 k v
//	kill n2
//	get n3 k
//	----
//	v
//
// Most commands print nothing on success, and a block without output prints "ok". Errors are formatted by
// ErrorText. An argument with an equals sign is an option, so keys and values cannot contain one. Each file
// runs its own cluster in its own synctest bubble. The commands are:
//
//	nodes NAME... [replicas=N] [repair=D] [grace=D] [forgetful]
//	                                        start a cluster, and wait until it settles
//	put NODE KEY VALUE [w=one|all]          through a node
//	get NODE KEY [r=one|all]                print the value
//	delete NODE KEY [w=one|all]
//	list NODE                               print all keys and values
//	load N NODE... [any]                    put N keys, and remember those acknowledged
//	unload N NODE... [any]                  delete N remembered keys
//	                                        both print how many were acknowledged: all,
//	                                        some or none; with "any", only none
//	clients start|stop [retries=N]          background load; stop prints wrong reads,
//	                                        and with retries how many failed
//	partition NAME... | NAME... [break]     cut the network between the groups
//	cut FROM TO [break]                     cut one direction
//	heal                                    end all cuts
//	delay DURATION [jitter=D] [loss=SHARE]  of the whole network
//	kill, stop, start, restart, wipe NAME   call the Cluster method of that name
//	pause, resume NAME                      as SIGSTOP, SIGCONT
//	join NAME                               start, and settle
//	end NAME                                wait until it exits on its own, and print why
//	reset NAME                              empty its store, and start it
//	leave NAME
//	forget NAME through=NODE [force]
//	full, room NAME                         make its store full, or undo that
//	lose NAME, alter NAME                   remove its entries, or replace them with
//	                                        older ones, bypassing the node
//	clock NAME +DURATION|-DURATION          shift its wall clock
//	pass DURATION                           let time pass
//	settle                                  wait until the live nodes have settled
//	converge [within=D]                     wait until all replicas are equal
//	check SET|SAME|GONE|balance [through=NODE]
//	                                        print violations, reading through all live
//	                                        nodes or one
//	tombstones NAME...                      print the nodes that hold tombstones
//	status NODE                             print members, and any that delay a rebalance

// RunScripts runs each scenario file that matches the glob pattern as a parallel subtest. The file format and
// its commands are described in script.go.
func RunScripts(t *testing.T, pattern string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("scripts %q: none found, %v", pattern, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				s := &script{t: t}
				datadriven.RunTest(t, file, func(_ *testing.T, d *datadriven.TestData) string { return s.block(d.String()) })
			})
		})
	}
}

// script holds the state of a running script.
type script struct {
	t       *testing.T
	c       *Cluster // nil before "nodes"
	loaded  int      // the number of keys that "load" has tried to put
	clients *Load    // the background clients, or nil if none are running
	steady  bool     // The clients retry, so a failed operation is reported as a problem.
}

// block runs the commands of a block, and returns what they print.
func (s *script) block(text string) string {
	out := ""
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		said, err := s.run(newCommand(words))
		if errors.Is(err, errUsage) {
			s.t.Fatalf("%s: %v", strings.TrimSpace(line), err)
		}
		if err != nil {
			said += ErrorText(err)
		}
		said = strings.TrimSpace(said)
		if said != "" {
			out += said + "\n"
		}
	}
	if out == "" {
		return "ok\n"
	}
	return out
}

// errUsage is returned for an unknown or malformed command.
var errUsage = errors.New("not a command")

// command is a parsed line of a script.
type command struct {
	name    string
	args    []string
	options map[string]string // name=value
}

func newCommand(words []string) command {
	cmd := command{name: words[0], options: map[string]string{}}
	for _, word := range words[1:] {
		if name, value, ok := strings.Cut(word, "="); ok {
			cmd.options[name] = value
			continue
		}
		cmd.args = append(cmd.args, word)
	}
	return cmd
}

// takes returns errUsage unless the command has exactly n arguments.
func (cmd *command) takes(n int) error {
	if len(cmd.args) != n {
		return fmt.Errorf("%w: %s takes %d arguments", errUsage, cmd.name, n)
	}
	return nil
}

// flag removes word from the arguments, and reports whether it was present.
func (cmd *command) flag(word string) bool {
	at := slices.Index(cmd.args, word)
	if at >= 0 {
		cmd.args = slices.Delete(cmd.args, at, at+1)
	}
	return at >= 0
}

// option parses the value of a command's option into a variable, if the option is given.
func option[T any](cmd command, name string, into *T, parse func(string) (T, error)) (err error) {
	if text, ok := cmd.options[name]; ok {
		if *into, err = parse(text); err != nil {
			return fmt.Errorf("%w: %s: %w", errUsage, name, err)
		}
	}
	return nil
}
