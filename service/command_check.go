package service

import (
	"bytes"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// additive lists the writes that remove no key or element. Any other write counts as destructive, so a new
// command is safe by default.
var additive = strings.Fields(`setnx msetnx append incr decr incrby decrby incrbyfloat setbit persist renamenx move
	hset hmset hsetnx hincrby hincrbyfloat hpersist lpush rpush lpushx rpushx linsert sadd zadd zincrby geoadd pfadd pfmerge
	xadd xgroup|create xgroup|createconsumer script|load script|exists script|show`)

// CheckCommand reports what Command would do with args, without reading or writing any key.
func (s *Session) CheckCommand(args [][]byte) (client.CommandCheck, error) {
	row, err := s.find(args)
	if err != nil {
		return client.CommandCheck{}, err
	}
	for key := range row.Keys.Of(args) {
		if err := s.Grant.CheckKey(key); err != nil {
			return client.CommandCheck{}, err
		}
	}
	return client.CommandCheck{Summary: row.Summary, Destructive: row.destructive(args)}, nil
}

func (r *callRow) destructive(args [][]byte) bool {
	switch {
	case r.script != nil && r.script.ReadOnly:
		return false
	case r.data != nil && r.data.Access == command.Read:
		_, store := r.data.SortKeys(args)
		return store != nil
	case r.Name == "xadd": // a field with the name of an option also counts, which is the safe mistake
		return slices.ContainsFunc(args[2:], func(arg []byte) bool {
			return bytes.EqualFold(arg, []byte("MAXLEN")) || bytes.EqualFold(arg, []byte("MINID"))
		})
	}
	return !slices.Contains(additive, r.Name)
}
