package command

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// BenchmarkReplies measures reading a collection and sending it to a client. B/op shows the memory per reply.
func BenchmarkReplies(b *testing.B) {
	for _, n := range []int{1, 10, 100, 100_000} {
		ks := newPagedKeys(8<<10, 0)
		runLine(b, ks, "RPUSH l"+numbered("item:#", n))
		runLine(b, ks, "HSET h"+numbered("field:# value:#", n))
		runLine(b, ks, "ZADD z"+numbered("# player:#", n))
		runLine(b, ks, "SADD s"+numbered("member:#", n))
		runLine(b, ks, "SADD i"+numbered("#", n))
		for _, line := range []string{"lrange l 0 -1", "hgetall h", "zrevrange z 0 -1 withscores", "sunion s i", "smembers i", "hscan h 0"} {
			args := bytes.Fields([]byte(line))
			cmd := commandsByName().ByName[string(args[0])]
			b.Run(fmt.Sprintf("%s/%d", cmd.Name, n), func(b *testing.B) {
				b.ReportAllocs()
				w := resp.Writer{Send: func([]byte) error { return nil }}
				for b.Loop() {
					w.Value(cmd.Run(ks, args))
					w.Flush()
				}
			})
		}
	}
}
