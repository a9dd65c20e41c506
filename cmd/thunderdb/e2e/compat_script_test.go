package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file runs the script of a row. Its steps are separated by " ; ", and arguments with spaces are in single quotes.
//
//	GET $a | GET $b                      Redis commands; several are one pipeline
//	other GET $a                         the same on a second connection, to another node
//	send BLPOP $a 0                      a command whose reply is left for receive
//	receive TEXT...                      waits for messages, until each TEXT has appeared
//	scan MATCH $P*                       all pages of a SCAN, through two nodes in turn
//	http PUT /path Name:value... BODY    an HTTP request
//	cli get $a [stdin TEXT]              the command line of the build under test
//	during export, during backup         runs the remaining steps meanwhile
//	then                                 the place of a column's events, such as a crash
//
// A step fails on an error reply, an HTTP status from 400 or an exit code other than 0. These change what is checked:
//
//	STEP => REGEXP    the step succeeds if its output matches, and fails otherwise
//	STEP ~ REGEXP     only the matches are compared
//	sorted STEP       the order of the output is ignored
//
// These are replaced first:
//
//	<3 a#>      a0 a1 a2; in place of the space, "," "|" ";" or "/" makes a list, a pipeline, steps or lines
//	$a, $k7     a key of this run that is available; concurrent writers set those that start with $w to "v"
//	$P, $D      the prefix of those keys, and a temporary directory
//	@1000       a value of that many bytes

var (
	scriptRepeat     = regexp.MustCompile(`<(\d+)([ ,|;/])([^>]*)>`)
	scriptSeparators = map[string]string{" ": " ", ",": ",", "|": " | ", ";": " ; ", "/": "\n"}
	scriptKey        = regexp.MustCompile(`\$[a-z]+\d*`)
	scriptValue      = regexp.MustCompile(`@[1-9]\d*`)

	// varyingOutput matches what differs between runs: the suffixes of keys, versions and times.
	varyingOutput = []*regexp.Regexp{
		regexp.MustCompile(`__\d{3}`),
		regexp.MustCompile(`"etag": ?"(\\"|[^"])*"`),
		regexp.MustCompile(`"version": ?"[^"]*"`),
	}

	errWrongResult = errors.New("wrong result")
)

// rowRun is one run of a row.
type rowRun struct {
	cluster *compatCluster
	row     *compatRow
	prefix  string
	keys    map[string]string // It maps placeholders to keys.
	// before and after are the steps on both sides of "then".
	before, after []string
	conns         [2]*compatConn

	transcript strings.Builder
	err        error
	took       time.Duration
}

// stepOutput is the outcome of a step. Its stderr is matched by "=>" and "~", but is not compared otherwise.
type stepOutput struct {
	text, stderr string
	failed       bool
}

func failedStep(err error) stepOutput { return stepOutput{stderr: err.Error(), failed: true} }

func newRowRun(c *compatCluster, row *compatRow) *rowRun {
	c.runs++
	r := &rowRun{cluster: c, row: row, prefix: fmt.Sprintf("run%05d:", c.runs), keys: map[string]string{}}
	script := scriptRepeat.ReplaceAllStringFunc(row.script, expandRepeat)
	script = scriptKey.ReplaceAllStringFunc(script, r.key)
	script = strings.ReplaceAll(script, "$P", r.prefix)
	if strings.Contains(script, "$D") {
		script = strings.ReplaceAll(script, "$D", c.t.TempDir())
	}
	r.before = strings.Split(script, " ; ")
	if i := slices.Index(r.before, "then"); i >= 0 {
		r.after = r.before[i+1:]
		r.before = r.before[:i]
	}
	return r
}

func expandRepeat(repeat string) string {
	parts := scriptRepeat.FindStringSubmatch(repeat)
	count, _ := strconv.Atoi(parts[1])
	items := make([]string, count)
	for i := range items {
		items[i] = strings.ReplaceAll(parts[3], "#", strconv.Itoa(i))
	}
	return strings.Join(items, scriptSeparators[parts[2]])
}

func expandValue(value string) string {
	size, _ := strconv.Atoi(value[1:])
	return strings.Repeat("0123456789", size/10+1)[:size]
}

func (r *rowRun) key(placeholder string) string {
	if r.keys[placeholder] == "" {
		r.keys[placeholder] = r.cluster.availableKey(r.prefix + placeholder[1:])
	}
	return r.keys[placeholder]
}

// whole runs all steps, in a column that has no events.
func (r *rowRun) whole() {
	column := r.cluster.build.column
	play := func() { r.play(slices.Concat(r.before, r.after)) }
	if column.writers {
		err := r.cluster.withWriters(r.sharedKeys(), play)
		r.err = cmp.Or(r.err, err)
	} else {
		play()
	}
	if column.deletesKeys {
		r.deleteKeys()
	}
}

// sharedKeys returns the keys that concurrent writers may set.
func (r *rowRun) sharedKeys() []string {
	keys := []string{"unrelated"}
	for placeholder, key := range r.keys {
		if strings.HasPrefix(placeholder, "$w") {
			keys = append(keys, key)
		}
	}
	return keys
}

func (r *rowRun) deleteKeys() {
	defer r.disconnect()
	args := []string{"PING"}
	for _, key := range r.keys {
		args = append(args, "|", "DEL", key)
	}
	if out := r.redis(0, args); out.failed && r.err == nil {
		r.err = fmt.Errorf("delete the row's keys: %s", out.stderr)
	}
}

// play runs steps until one fails.
func (r *rowRun) play(steps []string) {
	defer r.disconnect()
	for i, step := range steps {
		if r.err != nil {
			return
		}
		if command, ok := strings.CutPrefix(step, "during "); ok {
			err := r.cluster.during(command, func() { r.play(steps[i+1:]) })
			r.err = cmp.Or(r.err, err)
			return
		}
		if err := r.step(step); err != nil {
			r.err = fmt.Errorf("%.50q: %w", r.normalize(step), err)
		}
	}
}

func (r *rowRun) step(step string) error {
	step, filter, _ := strings.Cut(step, " ~ ")
	step, want, _ := strings.Cut(step, " => ")
	step, sorted := strings.CutPrefix(step, "sorted ")
	args := splitArguments(step)

	began := time.Now()
	out := r.perform(args)
	r.took += time.Since(began)

	if err := out.check(want); err != nil {
		return err
	}
	text := out.text
	if filter != "" {
		matches := regexp.MustCompile(filter).FindAllString(out.text+out.stderr, -1)
		if matches == nil {
			return fmt.Errorf("%s is not in %.300q", filter, out.text+out.stderr)
		}
		text = strings.Join(matches, " ")
	}
	text = r.normalize(text)
	if sorted {
		items := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(" \n,[]", c) })
		slices.Sort(items)
		text = strings.Join(items, " ")
	}
	fmt.Fprintf(&r.transcript, "%s: %s\n", args[0], text)
	return nil
}

func (r *rowRun) perform(args []string) stepOutput {
	switch args[0] {
	case "http":
		return r.cluster.request(args[1], args[2], args[3:])
	case "cli":
		stdin := ""
		if i := slices.Index(args, "stdin"); i >= 0 {
			stdin = args[i+1]
			args = args[:i]
		}
		return r.cluster.runCommand(time.Minute, r.cluster.others[0].url(""), stdin, args[1:]...)
	case "scan":
		return r.scan(args[1:])
	case "other":
		return r.redis(1, args[1:])
	}
	return r.redis(0, args)
}

func (out stepOutput) check(want string) error {
	switch {
	case want != "" && regexp.MustCompile(want).MatchString(out.text+out.stderr):
		return nil
	case out.failed:
		return fmt.Errorf("%.300q", cmp.Or(out.stderr, out.text))
	case want != "":
		return fmt.Errorf("%w: %.300q does not match %s", errWrongResult, out.text+out.stderr, want)
	}
	return nil
}

func (r *rowRun) normalize(text string) string {
	text = strings.ReplaceAll(text, r.prefix, "$")
	for _, varying := range varyingOutput {
		text = varying.ReplaceAllLiteralString(text, "")
	}
	return text
}

func splitArguments(step string) (args []string) {
	for i, part := range strings.Split(step, "'") {
		if quoted := i%2 == 1; quoted {
			args = append(args, part)
		} else {
			args = append(args, strings.Fields(part)...)
		}
	}
	for i, arg := range args {
		if strings.Contains(arg, "@") {
			args[i] = scriptValue.ReplaceAllStringFunc(arg, expandValue)
		}
	}
	return args
}
