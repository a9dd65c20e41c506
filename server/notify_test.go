package server

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestEventsOfHTTPAndEmbeddedWrites(t *testing.T) {
	t.Parallel()
	s := run(t, Config{NotifyKeyspaceEvents: "KAn", Listen: Listen{Redis: "127.0.0.1:0"}})
	messages := expectMessages(t, &redis.Options{Addr: s.RedisAddr()}, "__keyspace@0__:*")
	expect := func(events ...string) {
		t.Helper()
		for _, event := range events {
			messages("__keyspace@0__:" + event)
		}
	}
	large := `["` + strings.Join(numbered("item", 3000), `","`) + `"]`
	for _, step := range [][]string{
		{"PUT", "/v1/kv/a?ttl=1h", "1", "a new", "a set", "a expire"},
		{"PATCH", "/v1/kv/a", `{"add":1}`, "a incrby"},
		{"PATCH", "/v1/kv/b", `{"append":"x"}`, "b new", "b append"},
		{"PATCH", "/v1/kv/b", `{"add":1}`},
		{"DELETE", "/v1/kv/none", ""},
		{"DELETE", "/v1/kv/a", "", "a del"},
		{"PUT", "/v1/kv/l?type=list", `["x"]`, "l new", "l restore"},
		{"PUT", "/v1/kv/l?type=list", large, "l restore"},
		{"POST", "/v1/command", `["LPOP","l"]`, "l lpop"},
		{"POST", "/v1/txn", `{"if":[{"key":"a","exists":true}],"else":[{"op":"get","key":"b"},{"op":"put","key":"a","value":"1","ttl":"1h"},
			{"op":"add","key":"a","by":1},{"op":"delete","key":"b"},{"op":"delete","key":"b"}]}`, "a new", "a set", "a expire", "a incrby", "b del"},
		{"PATCH", "/v1/kv/a?ttl=2h", "", "a expire"},
		{"PATCH", "/v1/kv/none?ttl=2h", ""},
		{"POST", "/v1/txn", `{"then":[{"op":"list"},{"op":"delete","start":"a"}]}`, "a del", "l del"},
	} {
		request, _ := http.NewRequestWithContext(t.Context(), step[0], "http://"+s.HTTPAddr()+step[1], strings.NewReader(step[2]))
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.StatusCode >= 300 && len(step) > 3 {
			t.Fatalf("%s %s: %v, %v", step[0], step[1], response, err)
		}
		response.Body.Close()
		expect(step[3:]...)
	}
	s.Client().Put(t.Context(), "e", nil)
	mustCommand(t, s, "APPEND", "e", "x")
	mustTxn(t, s.Client(), client.TxnPut("e", nil))
	s.Client().Delete(t.Context(), "e")
	expect("e new", "e set", "e append", "e set", "e del")
}

// Redis 7.0 lacks these commands, so the events are those of later versions.
func TestEventsOfHashFieldExpiry(t *testing.T) {
	t.Parallel()
	s := run(t, Config{NotifyKeyspaceEvents: "KA", Listen: Listen{Redis: "127.0.0.1:0"}})
	pool := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr()})
	defer pool.Close()
	sub := pool.Subscribe(t.Context(), "__keyspace@0__:h")
	defer sub.Close()
	if _, err := sub.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{
		{"HSETEX h EX 1000 FIELDS 5 a 1 b 1 c 1 d 1 e 1", "hset hexpire"},
		{"HSETEX h FNX FIELDS 1 a 1", ""},
		{"HPERSIST h FIELDS 2 a e", "hpersist"},
		{"HPERSIST h FIELDS 1 a", ""},
		{"HEXPIRE h 1000 FIELDS 1 a", "hexpire"},
		{"HGETEX h PERSIST FIELDS 1 a", "hpersist"},
		{"HGETEX h FIELDS 1 a", ""},
		{"HEXPIREAT h 1 FIELDS 1 b", "hdel"},
		{"HGETDEL h FIELDS 2 c d", "hdel"},
		{"HPEXPIRE h 1 FIELDS 1 e", "hexpire hexpired"},
		{"HGETDEL h FIELDS 1 a", "hdel del"},
		{"HSET h " + strings.Join(numbered("field", 3000), " "), "hset"},
		{"HPEXPIRE h 1 FIELDS 1 field2", "hexpire hexpired"},
		{"DEL h", "del"},
	} {
		mustCommand(t, s, strings.Fields(step[0])...)
		var got []string
		for range strings.FieldsSeq(step[1]) {
			message, err := sub.ReceiveTimeout(t.Context(), time.Minute)
			if err != nil {
				t.Fatalf("%.40s: %v after %q", step[0], err, got)
			}
			got = append(got, message.(*redis.Message).Payload)
		}
		if slices.Contains(got, "hexpired") { // it can overtake the command that has set so short a TTL
			slices.Sort(got)
		}
		if strings.Join(got, " ") != step[1] {
			t.Fatalf("%.40s: got %q, want %s", step[0], got, step[1])
		}
	}
}

func TestChangeEventRespectsPrefixes(t *testing.T) {
	t.Parallel()
	s, owner := runWithShop(t)
	owner.ConfigSet(t.Context(), "notify-keyspace-events", "Eh")
	expect := expectMessages(t, &redis.Options{Addr: s.RedisAddr(), Password: shopToken}, "__keyevent@0__:change")
	owner.HSet(t.Context(), "secret", "f", "v")
	owner.SAdd(t.Context(), "shop/set", "m") // of another class
	owner.HSet(t.Context(), "shop/hash", "f", "v")
	expect("__keyevent@0__:change shop/hash")
}
