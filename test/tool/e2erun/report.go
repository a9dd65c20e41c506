package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
)

// report prints and collects the results of tests.
type report struct {
	out     io.Writer
	planned int
	results []result
}

// The outcomes of a test.
const (
	passed  = "ok"
	skipped = "skip"
	failed  = "FAIL"
)

// outcome also counts a process as failed that exits without reporting its test.
func (r result) outcome() string {
	reports := func(word string) bool { return bytes.Contains(r.output, []byte("--- "+word+": "+r.test.name+" ")) }
	switch {
	case r.err != nil:
		return failed
	case reports("PASS"):
		return passed
	case reports("SKIP"):
		return skipped
	}
	return failed
}

func (p *report) add(r result) {
	p.results = append(p.results, r)
	if r.outcome() != passed {
		fmt.Fprintf(p.out, "%s", r.output)
	}
	fmt.Fprintf(p.out, "[%d/%d] %-4s %s %.1f s, %.1f s of CPU\n",
		len(p.results), p.planned, r.outcome(), r.test, r.wall.Seconds(), (r.user + r.system).Seconds())
}

// messageStart matches the first line of a test's message, and cuts it if it is long.
var messageStart = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: .{0,500}`)

// repeatFailures prints the last messages of each failed test again, without the nodes' logs that bury them.
func (p *report) repeatFailures() {
	const maxMessages = 20
	for _, r := range p.results {
		if r.outcome() != failed {
			continue
		}
		fmt.Fprintf(p.out, "the last messages of %s:\n", r.test)
		messages := messageStart.FindAll(r.output, -1)
		for _, message := range messages[max(0, len(messages)-maxMessages):] {
			fmt.Fprintf(p.out, "%s\n", message)
		}
	}
}

// appendTimes adds a line for each test to a file.
func (p *report) appendTimes(path string) error {
	var lines bytes.Buffer
	for _, r := range p.results {
		fmt.Fprintf(&lines, "test %s %.1f %.1f %.1f\n", r.test, r.wall.Seconds(), r.user.Seconds(), r.system.Seconds())
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(lines.Bytes())
	return errors.Join(err, file.Close())
}

// verdict returns an error if a test has failed or has not run.
func (p *report) verdict() error {
	var failures []string
	for _, r := range p.results {
		if r.outcome() == failed {
			failures = append(failures, r.test.String())
		}
	}
	switch {
	case len(failures) > 0:
		return fmt.Errorf("%d of %d tests failed: %s", len(failures), len(p.results), strings.Join(failures, ", "))
	case len(p.results) < p.planned:
		return fmt.Errorf("interrupted after %d of %d tests", len(p.results), p.planned)
	}
	return nil
}
