package main

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestFieldTTLsSurviveAnRDBFile(t *testing.T) {
	t.Parallel()
	// Times in the year 2100, in Unix milliseconds.
	const sooner, later, latest = "4102444800001", "4102444800002", "4102444800003"
	source := serveNode(t, "source")
	target := serveNode(t, "target")
	ready(t, source.db)
	ready(t, target.db)
	command := func(n *servedNode, line string) string {
		reply, err := n.db.Command(t.Context(), 0, strings.Fields(line))
		if err != nil {
			t.Fatalf("%.60s: %v", line, err)
		}
		return string(reply)
	}

	var keys []string
	for size, count := range map[string]int{"small": 2, "large": 4200} { // more than one part
		fields := " FIELDS " + strconv.Itoa(count)
		for i := range count {
			fields += fmt.Sprintf(" f%d value", i)
		}
		keys = append(keys, size+":mixed", size+":all", size+":key")
		command(source, "HSETEX "+size+":mixed"+fields)
		command(source, "HPEXPIREAT "+size+":mixed "+sooner+" FIELDS 1 f1")
		command(source, "HSETEX "+size+":all PXAT "+later+fields)
		command(source, "COPY "+size+":all "+size+":key")
		command(source, "PEXPIREAT "+size+":key "+latest)
	}
	describe := func(n *servedNode) (state []string) {
		for _, key := range keys {
			for _, line := range []string{"HLEN #", "PEXPIRETIME #", "HPEXPIRETIME # FIELDS 2 f0 f1"} {
				state = append(state, command(n, strings.Replace(line, "#", key, 1)))
			}
			item, err := n.db.Get(t.Context(), key)
			state = append(state, fmt.Sprintln(key, item.Expires.UnixMilli(), err))
		}
		return state
	}

	file := filepath.Join(t.TempDir(), "dump.rdb")
	var stdout, stderr bytes.Buffer
	if code := run(t.Context(), []string{"export", "--addr", source.addr, "--file", file}, nil, &stdout, &stderr); code != 0 {
		t.Fatalf("export exited with %d: %s", code, &stderr)
	}
	stderr.Reset()
	if code := run(t.Context(), []string{"import", "--addr", target.addr, file}, nil, &stdout, &stderr); code != 0 || stderr.Len() > 0 {
		t.Fatalf("import exited with %d: %s", code, &stderr)
	}
	if got, want := describe(target), describe(source); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
