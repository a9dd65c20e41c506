package main

import (
	"bytes"
	"maps"
	"strings"
	"testing"
)

func TestASnapshotThatMayLoseDataNeedsAFlag(t *testing.T) {
	t.Parallel()
	const (
		key       = "\x00\x01k\x01v"
		end       = "\xff\x00\x00\x00\x00\x00\x00\x00\x00" // without a checksum
		aofBase   = "\xfa\x08aof-base\xc0\x01"
		noAOF     = "\xfa\x08aof-base\xc0\x00"
		moduleID  = "\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03"
		moduleAux = "\xf7" + moduleID + "\x02\x02"
		moduleKey = "\x07\x01m" + moduleID + "\x00"
	)
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	for _, test := range []struct{ snapshot, flag, listed string }{
		{"REDIS0010" + noAOF + moduleAux + "\x02\x00\x00" + key + end, "", ""},
		{"REDIS0010" + aofBase + key + end, "--allow-incomplete", ""},
		{"REDIS0009\xfa\x0caof-preamble\xc0\x01" + key + end + "*1\r\n$5\r\nMULTI\r\n", "--allow-incomplete", ""},
		{"VALKEY080" + noAOF + "\xf3\x03job\x01\x00\x05" + key + end, "--allow-incomplete", ""},
		{"REDIS0010" + moduleAux + "\x02\x01\x00" + key + moduleKey + end, "--skip-unsupported", `not copied: module data "ReJSON-RL"`},
		{"REDIS0014" + noAOF + "\xf1" + key + end, "--skip-unsupported", `not copied: module data "key attributes"`},
	} {
		for _, source := range []string{writeDataFile(t, "dump.rdb", test.snapshot), "-"} {
			importWith := func(flags ...string) (code int, stderr string) {
				if _, err := node.db.Command(t.Context(), 0, []string{"FLUSHALL"}); err != nil {
					t.Fatal(err)
				}
				var out bytes.Buffer
				args := append([]string{"import", source, "--addr", node.addr}, flags...)
				return run(t.Context(), args, strings.NewReader(test.snapshot), &bytes.Buffer{}, &out), out.String()
			}
			code, stderr := importWith()
			if test.flag != "" {
				if stored := storedRecords(t, node.addr); code != 1 || !strings.Contains(stderr, test.flag) || len(stored) > 0 {
					t.Errorf("%q from %s: exit code %d, stored %q: %s", test.snapshot, source, code, stored, stderr)
				}
				code, stderr = importWith(test.flag)
			}
			stored := storedRecords(t, node.addr)
			isListed := strings.Contains(stderr, test.listed) && (stderr == "") == (test.listed == "")
			if code != 0 || !isListed || !maps.Equal(stored, map[string]string{"0 k": "v"}) {
				t.Errorf("%q from %s %s: exit code %d, stored %q: %s", test.snapshot, source, test.flag, code, stored, stderr)
			}
		}
	}
}
