package burst

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// outcome is what a client knows about its write.
type outcome string

const (
	acknowledged outcome = "acknowledged"
	refused      outcome = "refused"
	unanswered   outcome = "unanswered"
	unread       outcome = "sent before a close"
)

const pipelineLength = 100

func (r *trial) record(o outcome, id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes[o] = append(r.outcomes[o], id)
}

func (r *trial) idsOf(o outcome) []int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outcomes[o]
}

func (r *trial) nodeOf(id int64) int { return r.Through[int(id)%len(r.Through)] }

func keyOf(id int64, index int) string { return fmt.Sprintf("burst-%d-%d", id, index) }

// command returns the Redis command of a write.
func (r *trial) command(id int64) string {
	args := []string{"SET"}
	if r.Keys > 1 {
		args[0] = "MSET"
	}
	for i := range max(1, r.Keys) {
		args = append(args, keyOf(id, i), "v")
	}
	return strings.Join(args, " ") + "\r\n"
}

// request returns a write in the burst's protocol, and how to connect for it.
func (r *trial) request(id int64) (Dial, string) {
	if r.Keys > 0 {
		return r.Redis, r.command(id)
	}
	header := "Host: localhost\r\nContent-Length: 1\r\n"
	if r.Token != "" {
		header += "Authorization: Bearer " + r.Token + "\r\n"
	}
	return r.HTTP, "PUT /v1/kv/" + keyOf(id, 0) + " HTTP/1.1\r\n" + header + "\r\nv"
}

// exchange sends a request on a new connection, and returns the first lines of the reply.
func exchange(dial Dial, node int, request string, lines int, timeout time.Duration) (string, error) {
	deadline := time.Now().Add(timeout)
	conn, err := dial(node, timeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	// A simulated connection has no buffer, so the replies must be read meanwhile. A failure shows in them.
	go func() { _, _ = io.WriteString(conn, request) }()
	var reply strings.Builder
	in := bufio.NewReaderSize(conn, 512)
	for range lines {
		line, err := in.ReadString('\n')
		reply.WriteString(line)
		if err != nil {
			return reply.String(), err
		}
	}
	return reply.String(), nil
}

// write makes one attempt, and records its outcome.
func (r *trial) write(_ context.Context, _ uint64, timeout time.Duration) error {
	id := r.lastID.Add(1)
	dial, request := r.request(id)
	reply, _ := exchange(dial, r.nodeOf(id), request, 1, timeout)
	o := outcomeOf(reply)
	r.record(o, id)
	if o != acknowledged {
		return fmt.Errorf("a write was %s", o)
	}
	return nil
}

func outcomeOf(reply string) outcome {
	begins := func(prefix string) bool { return strings.HasPrefix(reply, prefix) }
	switch {
	case begins("+OK"), begins("HTTP/1.1 20"):
		return acknowledged
	case begins("-TRYAGAIN"), begins("-ERR max number of clients"), begins("HTTP/1.1 429"):
		return refused
	}
	return unanswered
}

func (r *trial) writePatiently() error {
	id := r.lastID.Add(1)
	if reply, err := exchange(r.Redis, r.nodeOf(id), r.command(id), 1, patience); outcomeOf(reply) != acknowledged {
		return errors.Join(fmt.Errorf("a patient client got %q", reply), err)
	}
	r.record(acknowledged, id)
	return nil
}

// writePipeline checks that each command of a pipeline runs once, and in order.
func (r *trial) writePipeline() error {
	id := r.lastID.Add(1)
	var request, want strings.Builder
	for i := range pipelineLength {
		fmt.Fprintf(&request, "INCR %s\r\n", keyOf(id, 0))
		fmt.Fprintf(&want, ":%d\r\n", i+1)
	}
	if reply, err := exchange(r.Redis, r.nodeOf(id), request.String(), pipelineLength, patience); reply != want.String() {
		return errors.Join(fmt.Errorf("a pipeline got %q", reply), err)
	}
	return nil
}

// writeAndClose closes its connection right after sending.
func (r *trial) writeAndClose() error {
	id := r.lastID.Add(1)
	dial, request := r.request(id)
	conn, err := dial(r.nodeOf(id), patience)
	if err != nil {
		return err
	}
	defer conn.Close()
	r.record(unread, id)
	_, err = io.WriteString(conn, request)
	return err
}

// checkStored checks that the writes with an outcome are all stored, or that none is.
func (r *trial) checkStored(o outcome, stored bool) {
	for ids := range slices.Chunk(r.idsOf(o), 200) {
		args := []string{"EXISTS"}
		for _, id := range ids {
			args = append(args, keyOf(id, int(id)%max(1, r.Keys)))
		}
		want := ":0\r\n"
		if stored {
			want = fmt.Sprintf(":%d\r\n", len(ids))
		}
		if reply, err := exchange(r.Redis, 0, strings.Join(args, " ")+"\r\n", 1, patience); reply != want {
			r.t.Errorf("EXISTS of %d writes that were %s returned %q, %v", len(ids), o, reply, err)
		}
	}
}
