package nodetest

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/anishathalye/porcupine"
)

const (
	redisClients = 5
	noReply      = "unknown" // the output of a command with an unknown outcome
)

// redisInput is a command on one of two keys. The verb EXEC stands for MULTI, SET, EXEC.
type redisInput struct {
	client int
	verb   string
	key    int
	id     int64 // unique and increasing
	after  int64 // the id of the previous successful command in its pipeline, or 0
}

// value returns the unique value that the command writes.
func (in redisInput) value() string { return fmt.Sprint(1000 * in.id) }

func (in redisInput) request(key string) string {
	switch in.verb {
	case "SET":
		return fmt.Sprintf("SET %s %s\r\n", key, in.value())
	case "SETNX":
		return fmt.Sprintf("SET %s %s NX\r\n", key, in.value())
	case "EXEC":
		return fmt.Sprintf("MULTI\r\nSET %s %s\r\nEXEC\r\n", key, in.value())
	}
	return in.verb + " " + key + "\r\n"
}

// redisState is the state of a Redis server with two keys.
type redisState struct {
	values  [2]string             // "" for a missing key
	watched [2][redisClients]bool // the key is unchanged since the client's WATCH
	last    [redisClients]int64   // the id of the client's last successful command
}

// apply runs a command and returns the last line of its reply.
func (s *redisState) apply(in redisInput) (reply string) {
	old := s.values[in.key]
	next := old
	switch in.verb {
	case "GET":
		reply = cmp.Or(old, "$-1")
	case "GETDEL":
		next, reply = "", cmp.Or(old, "$-1")
	case "DEL", "UNLINK":
		next, reply = "", fmt.Sprint(":", min(1, len(old)))
	case "INCR":
		n, _ := strconv.Atoi(old)
		next, reply = fmt.Sprint(n+1), fmt.Sprint(":", n+1)
	case "SET":
		next, reply = in.value(), "+OK"
	case "SETNX":
		reply = "$-1"
		if old == "" {
			next, reply = in.value(), "+OK"
		}
	case "WATCH":
		s.watched[in.key][in.client], reply = true, "+OK"
	case "EXEC":
		reply = "*-1"
		if s.watched[in.key][in.client] {
			next, reply = in.value(), "+OK"
		}
	}
	if next != old {
		s.values[in.key], s.watched[in.key] = next, [redisClients]bool{}
	}
	return reply
}

// redisModel runs one command at a time, and those of a pipeline in order.
var redisModel = porcupine.Model{
	Init: func() any { return redisState{} },
	Step: func(state, input, reply any) (bool, any) {
		s, in := state.(redisState), input.(redisInput)
		if s.last[in.client] < in.after {
			return false, s
		}
		if reply != noReply {
			s.last[in.client] = in.id
		}
		if in.verb == "EXEC" && reply == "*-1" { // always allowed: repair can change a key's version
			return true, s
		}
		want := s.apply(in)
		return reply == noReply || reply == want, s
	},
}
