package redisapi

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/service"
)

// An error after a write reaches the client as UNAVAILABLE, which it does not retry. The first attempt of a
// long script is sent as a write, but changes nothing.
func TestAnAbortedLongScriptCanBeRetried(t *testing.T) {
	withHookedListing(t, func(t *testing.T, n *hookedListing) {
		all := service.ScriptCommands()
		eval := all[slices.IndexFunc(all, func(c *service.ScriptCommand) bool { return c.Name == "eval" })]
		for source, aborts := range map[string]bool{
			slowLua + "return #string.rep('x', 1e8)":       true,
			slowLua + "return redis.call('incr', KEYS[1])": false,
		} {
			session := n.server.service.Open(t.Context(), new(clientmem.Room), auth.Cluster)
			_, err := session.Scripting.Run(eval, [][]byte{[]byte("eval"), []byte(source), []byte("1"), []byte("k")})
			if (err != nil) != aborts || session.Unrepeatable == aborts {
				t.Errorf("%s: got error %v and Unrepeatable = %t, want an error = %t and Unrepeatable = %t",
					source, err, session.Unrepeatable, aborts, !aborts)
			}
			session.Close()
		}
	})
}
