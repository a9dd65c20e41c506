package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// heavyListeners returns the kinds that watch, subscribe or track.
func heavyListeners() map[string]func(*heavyJob) {
	return map[string]func(*heavyJob){
		"listen-watch":    watchLargeValues,
		"listen-messages": receiveLargeMessages,
		"listen-channels": func(j *heavyJob) {
			var all []question
			for i, channel := range numbered(j.key+":%0100d", 0, j.between(10_000, 30_000)) {
				all = append(all, ask(digest{count: 3}, []string{"SUBSCRIBE", "SSUBSCRIBE"}[i%2], channel))
			}
			j.pipeline(j.between(1, 3), all...)
		},
		"listen-keys": func(j *heavyJob) { // over RESP2, invalidations are not sent
			all := []question{ask(digestOf("OK"), "CLIENT", "TRACKING", "ON")}
			for keys := range slices.Chunk(numbered(j.key+":%0500d", 0, j.between(10_000, 50_000)), 500) {
				all = append(all, ask(digestOf(0), "EXISTS", keys))
			}
			j.pipeline(j.between(1, 2), all...)
		},
		"listen-prefixes": func(j *heavyJob) {
			var all []question
			for _, prefix := range numbered(j.key+":%04d", 0, j.between(200, 1000)) {
				all = append(all, ask(digestOf("OK"), "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", prefix))
			}
			j.pipeline(j.between(1, 3), all...)
		},
	}
}

// listen starts listeners, and calls write once all have subscribed. They read only after that. Each must call
// subscribed, which blocks until then.
func (j *heavyJob) listen(listeners int, write func(), listener func(n *node, subscribed func()) error) {
	var starting sync.WaitGroup
	starting.Add(listeners)
	writeOnce := sync.OnceFunc(func() {
		starting.Wait()
		write()
	})
	j.together(listeners, func(n *node) {
		subscribed := sync.OnceFunc(func() {
			starting.Done()
			writeOnce()
		})
		defer subscribed()
		began := time.Now()
		j.count(n, "listen", began, listener(n, subscribed))
	})
}

// disconnectedAsRefusal accepts that a node disconnects a listener that reads late while others wait for memory.
func disconnectedAsRefusal(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) {
		return refusal("disconnected")
	}
	return err
}

func watchLargeValues(j *heavyJob) {
	keys, writer := numbered(j.key+":%d", 0, 3), j.anyNode()
	value, listeners := strings.Repeat("<", stringBytes), j.between(60, 100)
	write := func() {
		for _, key := range keys {
			j.insist(j.ctx, writer, ask(digestOf("OK"), "SET", key, value))
		}
	}
	j.store(func() {
		j.listen(listeners, write, func(n *node, subscribed func()) error {
			return watchUntil(j.ctx, n.url("/v1/watch?initial=true&prefix="+j.key+":"), subscribed, len(keys), value)
		})
	}, keys...)
}

// watchUntil reads a watch until a number of keys have had a value.
func watchUntil(ctx context.Context, url string, subscribed func(), keys int, value string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: heavyPatience}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(resp.Body)
		return errorReply(string(problem))
	}
	subscribed()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 8*stringBytes)
	for got := map[string]bool{}; len(got) < keys; {
		if !lines.Scan() {
			return disconnectedAsRefusal(cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
		}
		data, isData := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !isData {
			continue
		}
		var event struct{ Key, Value, Detail string }
		switch err := json.Unmarshal(data, &event); {
		case err != nil && !lines.Scan(): // the line was cut short
			return disconnectedAsRefusal(cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
		case err != nil:
			return err
		case event.Detail != "":
			return errorReply(string(data))
		case event.Value == value:
			got[event.Key] = true
		case event.Value != "":
			return fmt.Errorf("%s has a wrong value of %d bytes", event.Key, len(event.Value))
		}
	}
	return nil
}

func receiveLargeMessages(j *heavyJob) {
	const messages = 3
	publisher, message := j.anyNode(), filler(stringBytes)
	command, want := "SUBSCRIBE", digestOf("message", j.key, message)
	if j.dice.IntN(2) == 0 {
		command, want = "PSUBSCRIBE", digestOf("pmessage", j.key, j.key, message)
	}
	write := func() {
		for range messages {
			j.insist(j.ctx, publisher, ask(anyInteger, "PUBLISH", j.key, message))
		}
	}
	j.listen(j.between(40, 80), write, func(n *node, subscribed func()) error {
		conn, hangUp, err := dialUntil(j.ctx, n, ":6379")
		if err != nil {
			return err
		}
		defer hangUp()
		writeCommands(conn, []question{ask(digest{}, command, j.key)})
		conn.SetReadDeadline(time.Now().Add(heavyPatience))
		in := &replyReader{Reader: bufio.NewReader(conn)}
		if err := cmp.Or(in.read(), in.refused); err != nil {
			return err
		}
		subscribed()
		in.got = digest{}
		for i := 0; i < messages && err == nil; i++ {
			err = cmp.Or(in.read(), in.refused)
		}
		return cmp.Or(disconnectedAsRefusal(err), want.times(messages).check(in.got))
	})
}
