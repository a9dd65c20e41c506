package command

import (
	"bytes"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/scriptstore"
)

func FuzzScriptWire(f *testing.F) {
	job := Job{Key: []byte("k"), Quick: true, Grant: auth.Cluster, Steps: []Step{
		{StepScript, 0, [][]byte{[]byte("return redis.call('publish', 'c', redis.call('incr', 'k'))"), []byte("0")}},
	}}
	f.Add(bytes.Join(job.encode(), []byte("|")))
	f.Add(bytes.Join(encodeCommit(nil, &kv.Entry{Value: []byte("v")}), []byte("|")))
	functions := scriptFunctions(nil, defaultLimit)
	f.Fuzz(func(t *testing.T, data []byte) {
		DecodeAnswer(data, 1)
		for name, function := range functions {
			if _, answer, err := function(nil, bytes.Split(data, []byte("|")), 1); err == nil && name != scriptstore.IndexFunction {
				replies := 0
				if j, err := decodeJob(bytes.Split(data, []byte("|"))); err == nil && name == scriptFunction {
					replies = len(j.Steps)
				}
				if _, err := DecodeAnswer(answer, replies); errors.Is(err, resp.Error(errJobFormat)) {
					t.Errorf("%s answered %q", name, answer)
				}
			}
		}
	})
}

func BenchmarkRateLimiterScript(b *testing.B) {
	const source = `local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end return n <= tonumber(ARGV[2])`
	job := Job{Key: []byte("k"), Quick: true, Grant: auth.Cluster, Steps: []Step{
		{StepScript, 0, append([][]byte{[]byte(source)}, bytes.Fields([]byte("1 k 60000 100"))...)},
	}}
	engine, args := NewEngine(), job.encode()
	b.ReportAllocs()
	for b.Loop() {
		engine.apply(defaultLimit, nil, args, 1)
	}
}
