package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func redisLibrary() library {
	type n = lua.LNumber
	return library{functions{
		"call": redisCall, "sha1hex": redisSHA1, "error_reply": redisErrorReply, "status_reply": redisStatusReply,
		"setresp": redisSetRESP, "log": redisLog, "set_repl": redisSetRepl, "acl_check_cmd": redisCheckCommand,

		"pcall":              func(c call) int { return c.result(c.command()) },
		"replicate_commands": func(c call) int { return c.result(lua.LTrue) },
		"breakpoint":         func(c call) int { return c.result(lua.LFalse) },
		"debug":              func(call) int { return 0 },
	}, map[string]lua.LValue{
		"LOG_DEBUG": n(0), "LOG_VERBOSE": n(1), "LOG_NOTICE": n(2), "LOG_WARNING": n(3),
		"REPL_NONE": n(0), "REPL_AOF": n(1), "REPL_SLAVE": n(2), "REPL_REPLICA": n(2), "REPL_ALL": n(3),
		"REDIS_VERSION": lua.LString("7.4.0"), "REDIS_VERSION_NUM": n(0x070400),
	}}
}

func (m *machine) errorTable(message string) lua.LValue { return m.record("err", m.copyOf(message)) }

// reject raises an error reply.
func (c call) reject(message string) { c.raise(c.m.errorTable(message)) }

func (c call) commandArgs() ([][]byte, error) {
	if c.GetTop() == 0 {
		return nil, resp.Error("ERR Please specify at least one argument for this redis lib call")
	}
	args := make([][]byte, c.GetTop())
	for i := range args {
		switch v := c.Get(i + 1).(type) {
		case lua.LString:
			c.m.alloc(len(v))
			args[i] = []byte(v)
		case lua.LNumber:
			args[i] = resp.AppendDouble(nil, float64(v))
		default:
			return nil, resp.Error("ERR Command arguments must be strings or integers")
		}
	}
	return args, nil
}

// command runs the command in the arguments and returns its reply.
func (c call) command() lua.LValue {
	args, err := c.commandArgs()
	if err != nil {
		return c.m.errorTable(err.Error())
	}
	reply, err := c.m.host.Call(args, Caller{c.LState})
	if err != nil {
		panic(abort{err})
	}
	c.m.check() // a command on a large value takes long
	c.m.checkFits(reply.DataSize())
	c.m.buffered = max(c.m.buffered, reply.Size())
	c.m.chargeHeap()
	c.m.scratch = reply.AppendAs(c.m.scratch[:0], c.m.resp3)
	return (&replyReader{c, c.m.scratch}).value()
}

func redisCall(c call) int {
	reply := c.command()
	if _, failed := field[lua.LString](reply, "err"); failed {
		c.raise(reply)
	}
	return c.result(reply)
}

func redisCheckCommand(c call) int {
	args, err := c.commandArgs()
	permitted := false
	if err == nil {
		permitted, err = c.m.host.Permits(args)
	}
	if err != nil {
		c.reject(err.Error())
	}
	return c.result(lua.LBool(permitted))
}

func redisSHA1(c call) int {
	if c.GetTop() != 1 {
		c.reject("ERR wrong number of arguments")
	}
	s, _ := toString(c.Get(1))
	c.m.alloc(len(s))
	return c.result(lua.LString(sha1Hex([]byte(s))))
}

const badReplyArguments = "ERR wrong number or type of arguments"

func redisErrorReply(c call) int {
	if c.GetTop() != 1 || c.Get(1).Type() != lua.LTString {
		return c.result(c.m.errorTable(badReplyArguments))
	}
	code, message, found := strings.Cut(strings.TrimPrefix(c.text(1), "-"), " ")
	if !found {
		message = code
		code = "ERR"
	}
	return c.result(c.m.errorTable(code + " " + strings.Trim(message, "\r\n")))
}

func redisStatusReply(c call) int {
	if c.GetTop() != 1 || c.Get(1).Type() != lua.LTString {
		return c.result(c.m.errorTable(badReplyArguments))
	}
	return c.result(c.m.record("ok", c.Get(1)))
}

func redisSetRESP(c call) int {
	if c.GetTop() != 1 {
		c.reject("ERR redis.setresp() requires one argument.")
	}
	version, _ := toNumber(c.Get(1))
	if version != 2 && version != 3 {
		c.reject("ERR RESP version must be 2 or 3.")
	}
	c.m.resp3 = version == 3
	return 0
}

// redisLog only checks its arguments: a script may run several times, on any node.
func redisLog(c call) int {
	switch level, ok := toNumber(c.Get(1)); {
	case c.GetTop() < 2:
		c.reject("ERR redis.log() requires two arguments or more.")
	case !ok:
		c.reject("ERR First argument must be a number (log level).")
	case level < 0 || level > 3:
		c.reject("ERR Invalid log level.")
	}
	return 0
}

// redisSetRepl only checks its argument: every write is replicated.
func redisSetRepl(c call) int {
	if c.GetTop() != 1 {
		c.reject("ERR redis.set_repl() requires one argument.")
	}
	if flags, _ := toNumber(c.Get(1)); flags < 0 || flags > 3 {
		c.reject("ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}
