package command

import (
	"bytes"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

func FuzzScriptWire(f *testing.F) {
	job := job{key: []byte("k"), grant: auth.Cluster, steps: []step{
		{stepScript, [][]byte{[]byte("return redis.call('publish', 'c', redis.call('incr', 'k'))"), []byte("0")}},
	}}
	f.Add(bytes.Join(job.encode(true), []byte("|")))
	f.Add(bytes.Join(encodeCommit(nil, &kv.Entry{Value: []byte("v")}), []byte("|")))
	functions := scriptFunctions()
	f.Fuzz(func(t *testing.T, data []byte) {
		decodeAnswer(data)
		for name, function := range functions {
			if _, answer, err := function(nil, bytes.Split(data, []byte("|")), 1); err == nil && name != indexFunction {
				if _, err := decodeAnswer(answer); errors.Is(err, resp.Error(errJobFormat)) {
					t.Errorf("%s answered %q", name, answer)
				}
			}
		}
	})
}

func BenchmarkRateLimiterScript(b *testing.B) {
	const source = `local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end return n <= tonumber(ARGV[2])`
	job := job{key: []byte("k"), grant: auth.Cluster, steps: []step{
		{stepScript, append([][]byte{[]byte(source)}, bytes.Fields([]byte("1 k 60000 100"))...)},
	}}
	engine, args := newEngine(), job.encode(true)
	b.ReportAllocs()
	for b.Loop() {
		engine.apply(nil, args, 1)
	}
}
