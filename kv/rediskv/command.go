package rediskv

import (
	"errors"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// command holds a Redis command and, once it has been sent, its reply.
type command struct {
	name   string
	args   []any
	key    string  // the key by which a Cluster routes the command
	script *script // the script that the command runs, or nil
	asking bool    // ASKING must be sent first, because the key's slot is migrating

	reply any
	err   error // a [redis.Error] for an error reply, [redis.ErrNil] for a nil reply, or an I/O error
}

// newCommand returns a command whose first argument is a key.
func newCommand(name, key string, args ...any) *command {
	return &command{name: name, key: key, args: append([]any{key}, args...)}
}

// result returns the reply and error, in the form that converters such as [redis.Bytes] accept.
func (c *command) result() (any, error) { return c.reply, c.err }

// answer records the server's reply. Nil replies and error replies are stored in c.err.
func (c *command) answer(reply any) {
	switch reply := reply.(type) {
	case nil:
		c.reply = nil
		c.err = redis.ErrNil
	case redis.Error:
		c.reply = nil
		c.err = reply
	default:
		c.reply = reply
		c.err = nil
	}
}

// isRedisError reports whether err is an error reply from Redis that begins with prefix, ignoring a leading "ERR ".
func isRedisError(err error, prefix string) bool {
	refusal, ok := errors.AsType[redis.Error](err)
	return ok && strings.HasPrefix(strings.TrimPrefix(string(refusal), "ERR "), prefix)
}

// script is a Lua script. After running it once, a server caches it under its SHA-1 digest.
type script struct{ source, digest string }

func newScript(source string) *script {
	return &script{source, redis.NewScript(0, source).Hash()}
}

// call returns the command that runs the script. There must be at least one key, and all keys must be
// in the same slot.
func (s *script) call(keys []string, args ...any) *command {
	all := append(make([]any, 0, 2+len(keys)+len(args)), s.digest, len(keys))
	for _, key := range keys {
		all = append(all, key)
	}
	return &command{name: "EVALSHA", key: keys[0], args: append(all, args...), script: s}
}
