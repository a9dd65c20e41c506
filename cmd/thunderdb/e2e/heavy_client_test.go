package e2e

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// heavyPatience is how long a heavy client waits for each reply.
const heavyPatience = time.Minute

// digest summarizes the strings and numbers in a reply, in any order, so that clients need not keep it.
// In a wanted digest, a bytes or sum of 0 matches any.
type digest struct {
	count, bytes int
	sum          uint64
}

var (
	anyInteger = digest{count: 1}
	noReply    = digest{count: -1} // only a refusal is right
)

func (d *digest) add(value []byte) {
	d.count, d.bytes, d.sum = d.count+1, d.bytes+len(value), d.sum+uint64(crc32.ChecksumIEEE(value))
}

func (d digest) plus(e digest) digest {
	return digest{d.count + e.count, d.bytes + e.bytes, d.sum + e.sum}
}
func (d digest) times(n int) digest { return digest{d.count * n, d.bytes * n, d.sum * uint64(n)} }

func (d digest) check(got digest) error {
	if got != (digest{d.count, cmp.Or(d.bytes, got.bytes), cmp.Or(d.sum, got.sum)}) {
		return fmt.Errorf("the reply has %+v, want %+v", got, d)
	}
	return nil
}

// flatten returns values as text. A []string stands for its elements.
func flatten(values ...any) (all []string) {
	for _, value := range values {
		if list, ok := value.([]string); ok {
			all = append(all, list...)
		} else {
			all = append(all, fmt.Sprint(value))
		}
	}
	return all
}

func digestOf(values ...any) (d digest) {
	for _, value := range flatten(values...) {
		d.add([]byte(value))
	}
	return d
}

// refusal is an error reply that names its cause.
type refusal string

func (r refusal) Error() string { return string(r) }

var (
	namesCause = regexp.MustCompile(`(?i)^OOM |memory|limit|too (large|long|many|much)|exceed(s|ed) |overload|could not start in time|previous errors|max number of clients`)
	namesFault = regexp.MustCompile(`^(UNCERTAIN|CLUSTERDOWN|LOADING) |"applied":"unknown"|no answer from|internal error`)
)

// errEvicted precedes the end of a connection at the connection limit. No further command runs.
const errEvicted = refusal("ERR max number of clients reached")

func errorReply(text string) error {
	if namesCause.MatchString(text) && !namesFault.MatchString(text) {
		return refusal(text)
	}
	return errors.New(text)
}

// question is a Redis command with its right reply.
type question struct {
	args []string
	want digest
}

func ask(want digest, args ...any) question { return question{flatten(args...), want} }

func (q question) String() string { return fmt.Sprintf("%.40q", q.args[:min(len(q.args), 5)]) }

// inMulti returns the questions as a transaction.
func inMulti(questions ...question) []question {
	all, exec := []question{ask(digestOf("OK"), "MULTI")}, ask(digest{}, "EXEC")
	for _, q := range questions {
		all, exec.want = append(all, question{q.args, digestOf("QUEUED")}), exec.want.plus(q.want)
	}
	return append(all, exec)
}

// dialUntil opens a connection that is closed by hangUp, or when ctx ends.
func dialUntil(ctx context.Context, n *node, port string) (conn net.Conn, hangUp func(), err error) {
	if conn, err = new(net.Dialer).DialContext(ctx, "tcp", n.ip+port); err != nil {
		return nil, nil, err
	}
	detach := context.AfterFunc(ctx, func() { conn.Close() })
	return conn, func() { detach(); conn.Close() }, nil
}

// writeCommands ignores errors: a node may refuse a command, and hang up, before it has read it all.
func writeCommands(conn net.Conn, questions []question) {
	w := bufio.NewWriter(conn)
	for _, q := range questions {
		fmt.Fprintf(w, "*%d\r\n", len(q.args))
		for _, arg := range q.args {
			w.WriteString("$" + strconv.Itoa(len(arg)) + "\r\n")
			w.WriteString(arg)
			w.WriteString("\r\n")
		}
	}
	w.Flush()
}

// converse sends a pipeline, and returns the first wrong reply or else the first refusal.
func converse(ctx context.Context, n *node, questions ...question) (refused error) {
	conn, hangUp, err := dialUntil(ctx, n, ":6379")
	if err != nil {
		return err
	}
	defer hangUp()
	go writeCommands(conn, questions)
	in := &replyReader{Reader: bufio.NewReaderSize(conn, 64<<10)}
	for i, q := range questions {
		conn.SetReadDeadline(time.Now().Add(heavyPatience))
		in.got, in.refused = digest{}, nil
		err := in.read()
		if err == nil && in.refused == nil {
			err = q.want.check(in.got)
		}
		if err != nil {
			return fmt.Errorf("reply %d: %w", i, err)
		}
		refused = cmp.Or(refused, in.refused)
		if errors.Is(in.refused, errEvicted) {
			break
		}
	}
	return refused
}

// replyReader reads RESP2.
type replyReader struct {
	*bufio.Reader
	got     digest
	refused error
	value   []byte
}

func (r *replyReader) read() error {
	line, err := r.ReadSlice('\n')
	if err != nil || len(line) < 3 {
		return cmp.Or(err, errors.New("an empty line"))
	}
	kind, text := line[0], line[1:len(line)-2]
	size, _ := strconv.Atoi(string(text))
	switch {
	case kind == '-':
		r.refused = errorReply(string(text))
		if !errors.As(r.refused, new(refusal)) {
			return r.refused
		}
	case kind == '*':
		for ; size > 0 && err == nil; size-- {
			err = r.read()
		}
	case kind != '$':
		r.got.add(text)
	case size >= 0:
		r.value = append(r.value[:0], make([]byte, size+2)...)
		_, err = io.ReadFull(r, r.value)
		r.got.add(r.value[:size])
	}
	return err
}

// pipeline has clients send the same questions concurrently.
func (j *heavyJob) pipeline(clients int, questions ...question) {
	j.together(clients, func(n *node) {
		began := time.Now()
		j.count(n, questions[len(questions)/2].String(), began, converse(j.ctx, n, questions...))
	})
}

// insist sends a question again while it is refused.
func (r *heavyRun) insist(ctx context.Context, n *node, q question) {
	began, err := time.Now(), converse(ctx, n, q)
	for errors.As(err, new(refusal)) && time.Since(began) < heavyPatience {
		pause(ctx, 100*time.Millisecond)
		err = converse(ctx, n, q)
	}
	if err != nil && ctx.Err() == nil {
		r.t.Errorf("%v through %s: %v", q, n.name, err)
	}
}

// request has clients send the same HTTP request concurrently. read summarizes the body of a success.
func (j *heavyJob) request(clients int, method, path, body string, want digest, read func(io.Reader) (digest, error)) {
	do := func(n *node) error {
		req, err := http.NewRequestWithContext(j.ctx, method, n.url(path), strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Close = true
		if len(body) > 64<<10 {
			req.Header.Set("Expect", "100-continue") // or a refusal may be lost when the node hangs up
		}
		client := http.Client{Transport: &http.Transport{ExpectContinueTimeout: heavyPatience}, Timeout: heavyPatience}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode >= 300 {
			problem, _ := io.ReadAll(resp.Body)
			var fields struct{ Code, Detail, Applied string }
			json.Unmarshal(problem, &fields)
			return errorReply(fmt.Sprintf(`%d %s: %s "applied":%q`, resp.StatusCode, fields.Code, fields.Detail, fields.Applied))
		}
		got, err := read(resp.Body)
		return cmp.Or(err, want.check(got))
	}
	j.together(clients, func(n *node) {
		began := time.Now()
		j.count(n, fmt.Sprintf("%s %s %.60s", method, path, body), began, do(n))
	})
}

func readWhole(body io.Reader) (d digest, err error) {
	data, err := io.ReadAll(body)
	d.add(data)
	return d, err
}

// readJSON returns a function that summarizes the names and values in a document, or only the values of one field.
func readJSON(field string) func(io.Reader) (digest, error) {
	return func(body io.Reader) (d digest, err error) {
		decoder := json.NewDecoder(body)
		decoder.UseNumber()
		for previous := ""; ; {
			token, err := decoder.Token()
			if errors.Is(err, io.EOF) {
				return d, nil
			} else if err != nil {
				return d, err
			}
			if _, delimiter := token.(json.Delim); !delimiter {
				text := fmt.Sprint(token)
				if field == "" || previous == field {
					d.add([]byte(text))
				}
				previous = text
			}
		}
	}
}

// neglect has clients send requests, read nothing for a while, and hang up.
func (j *heavyJob) neglect(clients int, port string, write func(net.Conn)) {
	wait := time.Duration(j.between(1000, 3000)) * time.Millisecond
	j.together(clients, func(n *node) {
		began := time.Now()
		conn, hangUp, err := dialUntil(j.ctx, n, port)
		if err == nil {
			go write(conn)
			pause(j.ctx, wait)
			hangUp()
		}
		j.count(n, "connect", began, err)
	})
}
