package redisapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// mixedCluster is a node whose cluster has a member at feature level 0.
type mixedCluster struct{ *fake }

func (mixedCluster) CheckFeature(feature.Level, string) error {
	return fmt.Errorf("%w: upgrade n3", feature.ErrDisabled)
}

// A command that the cluster cannot run gets an error, and discards a transaction before it starts.
func TestInadmissibleCommandsChangeNothing(t *testing.T) {
	t.Parallel()
	mixed := start(t, mixedCluster{newFake(t)}, Config{})
	for _, test := range []struct{ addr, line, want string }{
		{mixed, "HSET a f v", "upgrade n3"},
		{mixed, "PFADD b x", "upgrade n3"},
		{mixed, "RESTORE a 0 \x01list", "upgrade n3"},
		{mixed, "RESTORE-ASKING a 0 \x00string", "upgrade n3"},
		{mixed, "GEOADD a 1 1 m", "upgrade n3"},
		{mixed, "LLEN a", "upgrade n3"},
		{mixed, "RPOPLPUSH a b", "upgrade n3"},
		{mixed, "BLPOP a 1", "upgrade n3"},
	} {
		c := dialRaw(t, "tcp", test.addr)
		for _, step := range [][2]string{
			{test.line, test.want}, {"MULTI", "OK"}, {"SET a 1", "QUEUED"}, {test.line, test.want}, {"EXEC", "EXECABORT"}, {"EXISTS a b", ":0"},
		} {
			if got := c.do(t, strings.Fields(step[0])...); !strings.Contains(got, step[1]) {
				t.Errorf("%s: %s: got %q, want %q", test.line, step[0], got, step[1])
			}
		}
	}
}
