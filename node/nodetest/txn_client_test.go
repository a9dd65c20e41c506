package nodetest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// Replies are text: "nil", a status, an integer, a string without its padding, "-" and an error, or
// an array of those in brackets.
const (
	replyRefused = "-UNAVAILABLE the connection was refused"
	replyLost    = "-LOST the connection was closed"
)

func pad(element string) string { return element + strings.Repeat(".", elementBytes-len(element)) }

func failed(reply string) bool { return strings.HasPrefix(reply, "-") && !isNumber(reply) }

func isNumber(reply string) bool {
	_, err := strconv.Atoi(reply)
	return err == nil
}

func hasCode(reply string, codes ...string) bool {
	for _, code := range codes {
		if strings.HasPrefix(reply, "-"+code+" ") {
			return true
		}
	}
	return false
}

func notExecuted(reply string) bool {
	return hasCode(reply, "LOADING", "CLUSTERDOWN", "TRYAGAIN", "UNAVAILABLE", "EXECABORT")
}

// refused reports whether a reply says that a command had no effect, for a reason that the test's faults explain.
func (c *txnCluster) refused(reply string) bool {
	return notExecuted(reply) || c.mayFill && hasCode(reply, "OOM")
}

func outcomeUnknown(reply string) bool { return hasCode(reply, "UNCERTAIN", "LOST") }

// elements returns the parts of a flat array.
func elements(reply string) []string { return strings.Fields(strings.Trim(reply, "[]")) }

// leaves returns the parts of nested arrays.
func leaves(reply string) []string {
	return strings.FieldsFunc(reply, func(r rune) bool { return strings.ContainsRune("[] ", r) })
}

// redisConn is a client's connection to one process. It hears nothing while that is paused, or once it is killed.
type redisConn struct {
	p      *process
	conn   net.Conn // nil if it was refused
	in     *bufio.Reader
	detach func() bool
	gaveUp bool
}

func (c *txnCluster) dial(name string) *redisConn {
	p := c.process(name)
	conn := p.redis.connect()
	if conn == nil {
		return &redisConn{p: p}
	}
	detach := context.AfterFunc(p.life.clients, func() { conn.Close() })
	return &redisConn{p: p, conn: conn, in: bufio.NewReader(conn), detach: detach}
}

func (r *redisConn) close() {
	if r.conn != nil {
		r.detach()
		r.conn.Close()
	}
}

// do sends one command through a node, on its own connection.
func (c *txnCluster) do(name string, args ...string) string {
	conn := c.dial(name)
	defer conn.close()
	return conn.pipeline(args)[0]
}

// expect fails the test unless a command gets a reply.
func (c *txnCluster) expect(want, name string, args ...string) {
	c.t.Helper()
	if got := c.do(name, args...); got != want {
		c.t.Fatalf("%.20q through %s: got %.200q, want %.200q", args[:min(len(args), 4)], name, got, want)
	}
}

// reachable waits while the process is paused, and closes the connection if that takes too long.
func (r *redisConn) reachable() bool {
	ctx, cancel := context.WithTimeout(r.p.life.clients, 10*time.Second)
	defer cancel()
	r.gaveUp = r.gaveUp || r.p.c.net.awaitRunning(ctx, r.p.life.name) != nil || ctx.Err() != nil
	if r.gaveUp {
		r.close()
	}
	return !r.gaveUp
}

// pipeline sends commands at once, and returns their replies.
func (r *redisConn) pipeline(commands ...[]string) []string {
	replies := make([]string, len(commands))
	if r.conn == nil || !r.reachable() {
		for i := range replies {
			replies[i] = replyRefused
		}
		return replies
	}
	var request []byte
	for _, args := range commands {
		request = fmt.Appendf(request, "*%d\r\n", len(args))
		for _, arg := range args {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	began := time.Now()
	go r.conn.Write(request) // a pipe has no buffer, and replies may come first
	for i := range replies {
		reply, err := r.read()
		if err != nil || !r.reachable() {
			reply = replyLost
		}
		replies[i] = reply
	}
	if c := r.p.c; c.net.trace.Printing() {
		c.event("client of %s, after %v: %s: %.200q", r.p.life.name, time.Since(began), describeCommands(commands), replies)
	}
	return replies
}

// describeCommands returns commands for the timeline, without padding and with long arguments cut short.
func describeCommands(commands [][]string) string {
	var text strings.Builder
	for i, args := range commands {
		if i > 0 {
			text.WriteString(";")
		}
		for _, arg := range args {
			fmt.Fprintf(&text, " %.24q", strings.TrimRight(arg, "."))
		}
	}
	return strings.TrimSpace(strings.ReplaceAll(text.String(), `"`, ""))
}

func (r *redisConn) read() (string, error) {
	line, err := r.in.ReadString('\n')
	if err != nil {
		return "", err
	}
	kind, text := line[0], strings.TrimSpace(line[1:])
	n, _ := strconv.Atoi(text)
	switch {
	case kind == '-':
		return "-" + text, nil
	case n < 0 && (kind == '$' || kind == '*'), kind == '_':
		return "nil", nil
	case !strings.ContainsRune("$*>%~", rune(kind)):
		return text, nil
	case kind == '%':
		n *= 2
	case kind == '$':
		data := make([]byte, n+2)
		_, err := io.ReadFull(r.in, data)
		if short := strings.TrimRight(string(data[:n]), "."); n == elementBytes {
			return short, err
		}
		return string(data[:n]), err
	}
	parts := make([]string, n)
	for i := range parts {
		if parts[i], err = r.read(); err != nil {
			return "", err
		}
	}
	return array(parts...), nil
}

func array(parts ...string) string { return "[" + strings.Join(parts, " ") + "]" }

// multi runs commands between MULTI and EXEC, and returns the last reply.
func (r *redisConn) multi(commands ...[]string) string {
	all := append(append([][]string{{"MULTI"}}, commands...), []string{"EXEC"})
	return r.pipeline(all...)[len(all)-1]
}

// runCommands is a script that ignores KEYS. Each command in ARGV follows its length.
const runCommands = `local replies, at = {}, 1
while at <= #ARGV do
	local last = at + tonumber(ARGV[at])
	replies[#replies+1] = redis.call(unpack(ARGV, at+1, last))
	at = last + 1
end
return replies`

// script is multi in Lua.
func (r *redisConn) script(commands ...[]string) string {
	args := []string{"EVAL", runCommands, "0"}
	if first := commands[0]; len(first) > 1 && strings.HasPrefix(first[1], "{") { // the others may have different homes
		args = []string{"EVAL", runCommands, "1", first[1]}
	}
	for _, command := range commands {
		args = append(append(args, strconv.Itoa(len(command))), command...)
	}
	return r.pipeline(args)[0]
}
