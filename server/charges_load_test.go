//go:build !race

package server

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// largeRequest is a request whose arguments, effects or reply are large. Its fields are templates: either
// Redis commands separated by semicolons, or "METHOD /path body". See load.expand for the variables.
type largeRequest struct {
	// setup runs once for each client if it has $key, and otherwise once.
	setup string
	// send is what each client sends. With listen, only one client does.
	send string
	// listen is what each client sends beforehand. The clients then read nothing until send is answered.
	listen string
}

// load sends a largeRequest from many clients. They discard replies, so that the heap is the server's.
type load struct {
	t       *testing.T
	server  *Server
	size    scale
	request largeRequest
	clients int    // so far
	round   int    // counts the calls of prepare
	value   string // just below the limit
}

func newLoad(t *testing.T, s *Server, size scale, r largeRequest) *load {
	l := &load{t: t, server: s, size: size, request: r, value: strings.Repeat("v", size.value-1024)}
	l.mustSend("MSETNX started 1 executor 1", 0)
	if r.setup != "" && !strings.Contains(r.setup, "$key") {
		l.mustSend(r.setup, 0)
	}
	if r.setup == manyKeys { // Otherwise the heap of their write-back could count for the request.
		eventually(t, l.checkWrittenBack)
	}
	return l
}

// checkWrittenBack returns an error while a transaction has claimed a key.
func (l *load) checkWrittenBack() error {
	for req := (node.ListRequest{Limit: l.size.elements}); ; {
		page, err := l.server.first.process.Substrate.List(l.t.Context(), req)
		if slices.ContainsFunc(page.Entries, func(e node.Listed) bool { return claim.Is(&e.Entry) }) {
			return errors.New("a key is still claimed")
		}
		if err != nil || page.Complete {
			return err
		}
		req.Cursor = page.Cursor
	}
}

// prepare connects new clients, and returns the function that sends their requests at once. All but one
// may be refused.
func (l *load) prepare(clients int) func() {
	var senders, listeners []*exchange
	l.round++
	for range clients {
		l.clients++
		if strings.Contains(l.request.setup, "$key") {
			l.mustSend(l.request.setup, l.clients)
		}
		if l.request.listen != "" {
			listeners = append(listeners, l.listen())
		}
		if l.request.listen == "" {
			senders = append(senders, l.connect(l.request.send, l.clients))
		}
	}
	if senders == nil {
		senders = append(senders, l.connect(l.request.send, l.clients))
	}
	return func() {
		errs := make([]error, len(senders))
		var received sync.WaitGroup
		for i, x := range senders {
			received.Go(func() {
				errs[i] = x.send()
				if errs[i] == nil {
					errs[i] = x.receive()
				}
			})
		}
		received.Wait()
		for _, x := range listeners {
			received.Go(func() { x.drain(len(l.value)) })
		}
		received.Wait()
		for _, err := range errs {
			if err == nil {
				return
			}
		}
		l.t.Errorf("none of %d requests has succeeded: %v", len(errs), errs[0])
	}
}

func (l *load) mustSend(template string, client int) {
	l.t.Helper()
	x := l.connect(template, client)
	defer x.conn.Close()
	if err := errors.Join(x.send(), x.receive()); err != nil {
		l.t.Fatalf("%s: %v", template, err)
	}
}

// listen returns a client whose subscription is confirmed.
func (l *load) listen() *exchange {
	x := l.connect(l.request.listen, l.clients)
	err := x.send()
	if err == nil && x.commands > 0 {
		err = x.receive()
	} else if err == nil {
		_, err = readResponse(x.in)
	}
	if err != nil {
		l.t.Fatalf("%s: %v", l.request.listen, err)
	}
	return x
}

// connect returns a client with an encoded request.
func (l *load) connect(template string, client int) *exchange {
	x, addr := new(exchange), l.server.RedisAddr()
	template = strings.NewReplacer("$key", fmt.Sprint("key", client), "$size", strconv.Itoa(len(l.value)),
		"$count", strconv.Itoa(l.size.elements), "$round", strconv.Itoa(l.round)).Replace(template)
	if method, rest, isHTTP := strings.Cut(template, " /"); isHTTP {
		path, body, _ := strings.Cut(rest, " ")
		body = l.expandBody(body)
		addr = l.server.HTTPAddr()
		x.request = fmt.Appendf(nil, "%s /%s HTTP/1.1\r\nHost: %s\r\n", method, path, addr)
		if strings.HasSuffix(body, "\n") {
			x.request = append(x.request, "Content-Type: application/x-ndjson\r\n"...)
		}
		x.request = fmt.Appendf(x.request, "Content-Length: %d\r\n\r\n%s", len(body), body)
	} else {
		for command := range strings.SplitSeq(template, ";") {
			for _, args := range l.expand(strings.Fields(command)) {
				x.addCommand(args)
			}
		}
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { conn.Close() })
	x.conn = conn
	x.in = bufio.NewReader(conn)
	return x
}

// expand returns the commands of a template. Beside $key, $round, $size and $count, these are its variables:
//
//	$value     a value of $size bytes
//	$dump      the DUMP payload of the key "source"
//	[a,b#]     the arguments a and b#, repeated $count times with a number in place of #
//	N* ARGS    the command, repeated N times with a number in place of #
func (l *load) expand(template []string) (commands [][]string) {
	if count, repeated := strings.CutSuffix(template[0], "*"); repeated {
		n, _ := strconv.Atoi(count)
		for _, command := range numberedCopies(strings.Join(template[1:], " "), n) {
			commands = append(commands, l.expand(strings.Fields(command))...)
		}
		return commands
	}
	var args []string
	for _, arg := range template {
		switch {
		case arg == "$value":
			args = append(args, l.value)
		case arg == "$dump":
			args = append(args, l.dump())
		case arg[0] == '[':
			for _, group := range numberedCopies(strings.Trim(arg, "[]"), l.size.elements) {
				args = append(args, strings.Split(group, ",")...)
			}
		default:
			args = append(args, arg)
		}
	}
	return [][]string{args}
}

// expandBody replaces $value, and <text> with copies of text that are joined by commas, or by nothing if
// they are lines. There are $count copies, but no more than a batch may have.
func (l *load) expandBody(body string) string {
	const maxBatch = 10_000
	before, rest, repeated := strings.Cut(body, "<")
	if !repeated {
		return strings.ReplaceAll(body, "$value", l.value)
	}
	text, after, _ := strings.Cut(rest, ">")
	separator := ","
	if strings.HasSuffix(text, "\n") {
		separator = ""
	}
	return before + strings.Join(numberedCopies(text, min(l.size.elements, maxBatch)), separator) + after
}

func numberedCopies(text string, n int) []string {
	copies := make([]string, n)
	for i := range copies {
		copies[i] = strings.ReplaceAll(text, "#", strconv.Itoa(i+1))
	}
	return copies
}

func (l *load) dump() string {
	c := testenv.NewRedisClient(&redis.Options{Addr: l.server.RedisAddr()})
	defer c.Close()
	payload, err := c.Dump(l.t.Context(), "source").Result()
	if err != nil {
		l.t.Fatal(err)
	}
	return payload
}

// exchange is a connection with one request, or one pipeline.
type exchange struct {
	conn     net.Conn
	in       *bufio.Reader
	request  []byte
	commands int // 0 for HTTP
}

func (x *exchange) addCommand(args []string) {
	x.commands++
	x.request = fmt.Appendf(x.request, "*%d\r\n", len(args))
	for _, arg := range args {
		x.request = fmt.Appendf(x.request, "$%d\r\n%s\r\n", len(arg), arg)
	}
}

func (x *exchange) send() error {
	_, err := x.conn.Write(x.request)
	return err
}

// receive discards the replies, and returns the first error among them.
func (x *exchange) receive() error {
	if x.commands > 0 {
		return discardReplies(x.in, x.commands)
	}
	body, err := readResponse(x.in)
	if err == nil {
		_, err = io.Copy(io.Discard, body)
	}
	return err
}

// drain reads a message of at least a size. The server may drop that for a slow client, so the wait is limited.
func (x *exchange) drain(bytes int) {
	x.conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	x.in.Discard(bytes)
	x.conn.Close()
}

func readResponse(in *bufio.Reader) (body io.Reader, err error) {
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		problem, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%s: %.300s", response.Status, problem)
	}
	return response.Body, nil
}

func discardReplies(in *bufio.Reader, count int) (failure error) {
	for ; count > 0; count-- {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return err
		}
		text := bytes.TrimSpace(line[1:])
		switch line[0] {
		case '-':
			if failure == nil {
				failure = errors.New(string(text))
			}
		case '*':
			n, _ := strconv.Atoi(string(text))
			count += max(0, n)
		case '$':
			if n, _ := strconv.Atoi(string(text)); n >= 0 {
				in.Discard(n + len("\r\n")) // the next read repeats any error
			}
		}
	}
	return failure
}
