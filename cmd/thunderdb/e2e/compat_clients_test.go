package e2e

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// This file sends the steps of a row. Unlike client libraries, it never retries, and keeps the types of replies.

var (
	compatHTTP     = &http.Client{Transport: browser.Transport, Timeout: compatPatience}
	outageReply    = regexp.MustCompile(`^-(CLUSTERDOWN|UNAVAILABLE|UNCERTAIN) `)
	headerArgument = regexp.MustCompile(`^([A-Z][\w-]+):(.*)`)
)

// request sends an HTTP request. args has its headers and its body.
func (c *compatCluster) request(method, path string, args []string) stepOutput {
	var headers []string
	body := ""
	for _, arg := range args {
		if header := headerArgument.FindStringSubmatch(arg); header != nil {
			headers = append(headers, header[1:]...)
		} else {
			body = arg
		}
	}
	r := sendBy(compatHTTP, method, c.others[0].url(path), body, headers...)
	text := strconv.Itoa(r.status)
	for _, name := range []string{"Content-Type", "Content-Range", "ThunderDB-Type"} {
		if value := r.header.Get(name); value != "" {
			text += " " + value
		}
	}
	for _, name := range []string{"ETag", "Last-Modified", "ThunderDB-Expires"} {
		if r.header.Get(name) != "" {
			text += " " + name
		}
	}
	partlyFailed := strings.Contains(r.body, `"status":5`) || strings.Contains(r.body, `"status":429`)
	return stepOutput{text: text + " " + r.body, failed: r.status == 0 || r.status >= 400 || partlyFailed}
}

// runCommand runs the command line of the cluster's own build.
func (c *compatCluster) runCommand(limit time.Duration, addr, stdin string, args ...string) stepOutput {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, c.build.program, args...)
	cmd.Env = append(os.Environ(), "THUNDERDB_ADDR="+addr)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	if cmd.ProcessState == nil {
		return failedStep(err)
	}
	text := fmt.Sprintf("exit %d %s", cmd.ProcessState.ExitCode(), &stdout)
	return stepOutput{text: text, stderr: stderr.String(), failed: err != nil}
}

// redis runs a step on the row's first or second connection.
func (r *rowRun) redis(which int, args []string) stepOutput {
	if r.conns[which] == nil {
		others := r.cluster.others
		conn, err := net.Dial("tcp", others[which%len(others)].ip+":6379")
		if err != nil {
			return failedStep(err)
		}
		r.conns[which] = &compatConn{Conn: conn, reader: bufio.NewReader(conn)}
	}
	conn := r.conns[which]
	conn.SetDeadline(time.Now().Add(compatPatience))
	conn.firstError = ""
	var text string
	var err error
	switch args[0] {
	case "send":
		writeCommands(conn, splitPipeline(args[1:]))
	case "receive":
		text, err = conn.receive(args[1:])
	default:
		text, err = conn.exchange(splitPipeline(args))
	}
	if err != nil {
		return failedStep(err)
	}
	return stepOutput{text: text, stderr: conn.firstError, failed: conn.firstError != ""}
}

func (r *rowRun) disconnect() {
	for i, conn := range r.conns {
		if conn != nil {
			conn.Close()
			r.conns[i] = nil
		}
	}
}

func splitPipeline(args []string) []question {
	commands := []question{{}}
	for _, arg := range args {
		if arg == "|" {
			commands = append(commands, question{})
			continue
		}
		last := &commands[len(commands)-1]
		last.args = append(last.args, arg)
	}
	return commands
}

// compatConn is a Redis connection that renders replies as text, such as *[+OK :1 "value" $-1].
type compatConn struct {
	net.Conn
	reader     *bufio.Reader
	pushes     string // These messages have arrived since the last receive.
	firstError string // This is the step's first error reply, at any depth.
}

func (c *compatConn) exchange(commands []question) (string, error) {
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { writeCommands(c, commands) })
	var replies []string
	for len(replies) < len(commands) {
		text, err := c.next()
		switch {
		case err != nil:
			return "", err
		case outageReply.MatchString(text): // Each further command might wait for its own timeout.
			c.Close()
			return "", errors.New(text)
		case text[0] == '>':
			c.pushes += text
		default:
			replies = append(replies, text)
		}
	}
	return strings.Join(replies, " "), nil
}

func (c *compatConn) receive(texts []string) (string, error) {
	c.SetDeadline(time.Now().Add(20 * time.Second)) // Faults may lose messages, so this wait is shorter.
	received := c.pushes
	c.pushes = ""
	for mentions(received, texts...) != nil && c.firstError == "" {
		text, err := c.next()
		if err != nil {
			return "", fmt.Errorf("after %s: %w", received, err)
		}
		received += text
	}
	return received, nil
}

func (c *compatConn) next() (string, error) {
	line, err := c.reader.ReadString('\n')
	if err != nil {
		return "", err
	}
	kind := line[0]
	count, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	line = strings.TrimSuffix(line, "\r\n")
	if count < 0 {
		return line, nil
	}
	switch kind {
	case '-':
		c.firstError = cmp.Or(c.firstError, line)
	case '$', '=':
		return c.bulk(count)
	case '*', '~', '>':
		return c.aggregate(kind, count)
	case '%':
		return c.aggregate(kind, 2*count)
	}
	return line, nil
}

func (c *compatConn) bulk(size int) (string, error) {
	data := make([]byte, size+2)
	if _, err := io.ReadFull(c.reader, data); err != nil {
		return "", err
	}
	if size > 32<<10 {
		return fmt.Sprintf("(%d:%08x)", size, crc32.ChecksumIEEE(data)), nil
	}
	return `"` + string(data[:size]) + `"`, nil
}

func (c *compatConn) aggregate(kind byte, count int) (string, error) {
	items := make([]string, count)
	for i := range items {
		item, err := c.next()
		if err != nil {
			return "", err
		}
		items[i] = item
	}
	return string(kind) + "[" + strings.Join(items, " ") + "]", nil
}
