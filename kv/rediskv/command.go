package rediskv

import (
	"errors"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// command is a request to a server, and then its answer.
type command struct {
	name   string
	args   []any
	key    string  // in a Cluster it goes to whoever has this key
	script *script // nil unless it calls one
	asking bool    // it follows a key whose slot is moving

	reply any
	err   error // a [redis.Error] where the server refuses, [redis.ErrNil] where it has nothing
}

// newCommand returns a command whose first argument is a key.
func newCommand(name, key string, args ...any) *command {
	return &command{name: name, key: key, args: append([]any{key}, args...)}
}

// result returns the answer as [redis.Bytes] and its like take it.
func (c *command) result() (any, error) { return c.reply, c.err }

// answer notes what the server has said.
func (c *command) answer(reply any) {
	switch reply := reply.(type) {
	case nil:
		c.reply, c.err = nil, redis.ErrNil
	case redis.Error:
		c.reply, c.err = nil, reply
	default:
		c.reply, c.err = reply, nil
	}
}

// says reports whether err is a server's refusal that begins with prefix.
func says(err error, prefix string) bool {
	refusal, ok := errors.AsType[redis.Error](err)
	return ok && strings.HasPrefix(strings.TrimPrefix(string(refusal), "ERR "), prefix)
}

// script is a Lua program. A server that has run it knows it by its digest.
type script struct{ source, digest string }

func newScript(source string) *script {
	return &script{source, redis.NewScript(0, source).Hash()}
}

// call returns the command that runs the script. It takes at least one key, and all of one slot.
func (s *script) call(keys []string, args ...any) *command {
	all := append(make([]any, 0, 2+len(keys)+len(args)), s.digest, len(keys))
	for _, key := range keys {
		all = append(all, key)
	}
	return &command{name: "EVALSHA", key: keys[0], args: append(all, args...), script: s}
}
