package redisapi

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// A command above the cluster's feature level gets an error, and discards a transaction before it starts.
func TestInadmissibleCommandsChangeNothing(t *testing.T) {
	t.Parallel()
	s := New(Config{}, newFake(t), hclog.NewNullLogger())
	for _, name := range []string{"hset", "llen", "rpoplpush", "blpop", "mset"} {
		s.commands.ByName[name].data.Level = feature.Supported + 1
	}
	s.commands.ByName["set"].data.Level = feature.Supported
	c := dialRaw(t, "tcp", serve(t, s))
	const refusal = "needs feature level"
	for _, line := range []string{"HSET a f v", "LLEN a", "RPOPLPUSH a b", "BLPOP a 1", "MSET a 1 b 2"} {
		for _, step := range [][2]string{
			{line, refusal}, {"MULTI", "OK"}, {"SET a 1", "QUEUED"}, {line, refusal}, {"EXEC", "EXECABORT"}, {"EXISTS a b", ":0"},
		} {
			if got := c.do(t, strings.Fields(step[0])...); !strings.Contains(got, step[1]) {
				t.Errorf("%s: %s: got %q, want %q", line, step[0], got, step[1])
			}
		}
	}
}
