package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

// Help fits on a terminal of usual width, and names the variable of each flag.
func TestHelpFits(t *testing.T) {
	t.Parallel()
	root := newRootCommand()
	eachCommand(root, func(cmd *cobra.Command) {
		if cmd.HasParent() && cmd.Parent().Name() == "completion" {
			return // the text is cobra's
		}
		for line := range strings.Lines(cmd.Long + "\n" + cmd.UsageString()) {
			if utf8.RuneCountInString(strings.TrimRight(line, "\n")) > 80 {
				t.Errorf("%s: too wide: %s", cmd.CommandPath(), line)
			}
		}
	})
	if usage := newImportCommand().Flags().Lookup("format").Usage; !strings.Contains(usageOf("", newImportCommand().Flags()), usage) {
		t.Errorf("the help of import breaks the short description %q", usage)
	}
	if !strings.Contains(root.UsageString(), "[$THUNDERDB_ADDR]") {
		t.Error("the help of --addr does not name its variable")
	}
}

func TestHelpOpensWithTheDemoAndMentionsRedis(t *testing.T) {
	t.Parallel()
	root := newRootCommand()
	for _, text := range []string{root.Long, root.Example} {
		first, _, _ := strings.Cut(text, "\n")
		if !strings.Contains(first, "thunderdb demo") || !strings.Contains(strings.ToLower(text), "redis") {
			t.Errorf("want the demo in the first line, and Redis:\n%s", text)
		}
	}
}

// The kinds of warning are string literals in the packages that raise them.
func TestStatusHelpListsEveryKindOfWarning(t *testing.T) {
	t.Parallel()
	_, listed, _ := strings.Cut(newStatusCommand().Long, "Their kinds are")
	listed, _, _ = strings.Cut(listed, ".")
	literal := regexp.MustCompile(`\bWarning(?::| =| = OK,) "(\w+)"`)
	found := 0
	err := filepath.WalkDir("../../node", func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range literal.FindAllStringSubmatch(string(source), -1) {
			found++
			if !strings.Contains(listed, match[1]) {
				t.Errorf("status --help lacks the warning %q of %s", match[1], path)
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("found %d warnings in the source: %v", found, err)
	}
}

func TestWrap(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                            "",
		"one two":                     "one two",
		"one two three":               "one two\nthree",
		"one  two three":              "one  two\nthree",
		"äöü äöüäöü x":                "äöü äöüäöü\nx",
		"a-very-long-one":             "a-very-long-one",
		"a-very-long-one and another": "a-very-long-one\nand\nanother",
	} {
		if got := wrap(text, 10); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// completions returns what a shell is offered for the last of args.
func completions(t *testing.T, args ...string) []string {
	t.Helper()
	var out, errs bytes.Buffer
	if code := run(t.Context(), append([]string{"__complete"}, args...), nil, &out, &errs); code != exitDone {
		t.Fatalf("%q: %d %s", args, code, &errs)
	}
	words := strings.Fields(out.String())
	return words[:len(words)-1] // the last one says what else the shell may offer
}

// Tab offers the members that can be forgotten, and the words that a flag takes.
func TestCompletion(t *testing.T) {
	t.Parallel()
	n := newClusterNode(t, client.Cluster{Members: []client.Member{{Name: "n1", Status: "alive"}, {Name: "n2", Status: "down"}}})
	for line, want := range map[string]string{
		"forget ":             "n2",
		"serve --replace ":    "n2",
		"get --consistency ":  "one quorum all",
		"serve --log-format ": "text json",
		"get ":                "",
	} {
		args := append([]string{"--addr", n.addr()}, strings.Split(line, " ")...)
		if got := strings.Join(completions(t, args...), " "); got != want {
			t.Errorf("%q: offered %q, want %q", line, got, want)
		}
	}
}

// Whoever interrupts a command is not told of contexts.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var out bytes.Buffer
	if code := run(ctx, []string{"status", "--wait", "--addr", "127.0.0.1:1"}, nil, &out, &out); code != exitFailed || !strings.HasSuffix(out.String(), "\nthunderdb: interrupted\n") {
		t.Errorf("%d %s", code, &out)
	}
}
