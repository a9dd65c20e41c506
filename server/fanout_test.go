package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// runSmallNode returns a node with the heap of a container of 256 MiB, once it supports tracking.
func runSmallNode(t *testing.T) *Server {
	s := run(t, Config{Limits: Limits{Memory: 208 << 20}, Listen: Listen{Redis: "127.0.0.1:0"}})
	conn, _ := redisSession(t, s)
	defer conn.Close()
	eventually(t, func() error { return conn.Do(t.Context(), "CLIENT", "TRACKING", "ON").Err() })
	return s
}

// inBatches returns inline commands that have count arguments together.
func inBatches(command, format string, count int) string {
	var text strings.Builder
	for i := range count {
		if i%50 == 0 {
			text.WriteString(";" + command)
		}
		fmt.Fprintf(&text, " "+format, i)
	}
	return text.String()
}

// converse sends commands while it reads their replies, and returns those. The connection stays open.
func converse(t *testing.T, s *Server, commands string) (replies string, readUntil func(string) string) {
	t.Helper()
	conn, err := net.Dial("tcp", s.RedisAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(2 * time.Minute))
	go io.WriteString(conn, strings.ReplaceAll(commands+";PING done;", ";", "\r\n"))
	in := bufio.NewReader(conn)
	readUntil = func(last string) string {
		t.Helper()
		var text strings.Builder
		for line := ""; line != last+"\r\n"; text.WriteString(line) {
			if line, err = in.ReadString('\n'); err != nil {
				t.Fatalf("waiting for %.20q: %v", last, err)
			}
		}
		return text.String()
	}
	return readUntil("done"), readUntil
}

func TestSubscriptionsLeaveMemoryForRequests(t *testing.T) {
	t.Parallel()
	s := runSmallNode(t)
	if replies, _ := converse(t, s, "PING"+inBatches("SUBSCRIBE", "user:%d", 30_000)); !strings.Contains(replies, ":30000\r\n") {
		t.Error("not all subscriptions were accepted")
	}
	conn, _ := redisSession(t, s)
	if err := conn.Set(t.Context(), "page", strings.Repeat("v", 500_000), 0).Err(); err != nil {
		t.Error(err)
	}
}

func TestTopNamesTheHolderOfSubscriptions(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Limits: Limits{Memory: 128 << 20}, Listen: Listen{Redis: "127.0.0.1:0"}})
	long := strings.Repeat("c", 1000) + "%d"
	if replies, _ := converse(t, s, "CLIENT SETNAME gateway"+inBatches("SUBSCRIBE", long, 18_000)); !strings.Contains(replies, "-OOM ") {
		t.Fatal("subscriptions have no limit")
	}
	top, err := httpClient(t, s.HTTPAddr()).Top(t.Context(), 10)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(top.Findings, func(f client.Finding) bool {
		return f.Kind == "memory" && strings.Contains(f.Text, "subscriptions hold") && strings.Contains(f.Text, `"gateway"`)
	}) {
		t.Errorf("got the findings %q", top.Findings)
	}
	if replies, _ := converse(t, s, "SET page "+strings.Repeat("v", 20_000)+";SUBSCRIBE news"); strings.Contains(replies, "-OOM ") {
		t.Errorf("another client got %q", replies)
	}
}

func TestSmallNodeTracksManyPrefixes(t *testing.T) {
	t.Parallel()
	s := runSmallNode(t)
	replies, readUntil := converse(t, s, "HELLO 3"+inBatches("CLIENT TRACKING ON BCAST", "PREFIX app%d:", 1000))
	if strings.Contains(replies, "-OOM ") {
		t.Fatal("a prefix was refused")
	}
	wantHTTP(t, s, "PUT", "/v1/kv/app999:k", "v", 201, "")
	readUntil("app999:k")
}

func TestSmallNodeTracksManyKeys(t *testing.T) {
	t.Parallel()
	s := runSmallNode(t)
	replies, _ := converse(t, s, "HELLO 3;CLIENT TRACKING ON"+inBatches("MGET", "user:%d", 30_000)+";INFO stats")
	if !strings.Contains(replies, "tracking_total_keys:30000\r\n") {
		t.Errorf("not all keys are tracked; %d were invalidated without a write", strings.Count(replies, "invalidate"))
	}
}

func TestLargeMessagesReachSubscribersThatReadLate(t *testing.T) {
	t.Parallel()
	s := runSmallNode(t)
	var subscribers []func(string) string
	for i := range 12 {
		_, readUntil := converse(t, s, []string{"SUBSCRIBE news", "PSUBSCRIBE n*"}[i%2])
		subscribers = append(subscribers, readUntil)
	}
	conn, _ := redisSession(t, s)
	var messages []string
	for i := range 6 {
		messages = append(messages, strings.Repeat(fmt.Sprint(i), 1_000_000))
		if n, err := conn.Publish(t.Context(), "news", messages[i]).Result(); err != nil || int(n) != len(subscribers) {
			t.Fatalf("message %d has %d receivers, %v", i, n, err)
		}
	}
	for _, readUntil := range subscribers {
		for _, message := range messages {
			readUntil(message)
		}
	}
}
