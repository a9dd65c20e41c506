package redisapi

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	dto "github.com/prometheus/client_model/go"
)

func TestConnectionLimitSparesEstablishedClients(t *testing.T) {
	t.Parallel()
	s := New(Config{Connections: 3}, newFake(t), hclog.NewNullLogger())
	addr := serve(t, s)
	producer, worker, late := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	worker.send(t, "BLPOP", "q", "0")
	producer.awaitBlocked(t, 1)
	late.send(t, "BLPOP", "q", "0")
	producer.awaitBlocked(t, 2)
	producer.send(t, "BLPOP", "other", "0") // so that it is not idle, however slow the test is
	extra := dialRaw(t, "tcp", addr)
	wantClosedAfter(t, late, "-ERR max number of clients reached\r\n")
	extra.wantReply(t, ":2", "RPUSH", "q", "a", "b")
	if got := worker.reply(t); got != "*2\r\n$1\r\nq\r\n$1\r\na\r\n" {
		t.Errorf("the blocked worker got %q, want the element a of q", got)
	}
	extra.wantReply(t, ":1", "LLEN", "q")
	expectReplies(t, extra, [2]string{"INFO stats", `.*~rejected_connections:1~.*`})
	var dropped dto.Metric
	if err := s.metrics.dropped.Write(&dropped); err != nil || dropped.GetCounter().GetValue() != 1 {
		t.Errorf("the metric of dropped connections = %v, %v; want 1", &dropped, err)
	}
}
