package server

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/glob"
)

func TestHTTPSelectsDatabasesAndPatterns(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Name: "n1", Listen: Listen{Redis: "127.0.0.1:0"}, Limits: Limits{Value: 64 << 10}})
	_, redis := redisSession(t, s)
	request := func(method, path, body, want string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.HTTPAddr()+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		got, err := io.ReadAll(answer.Body)
		if err != nil || !glob.Match([]byte(want), []byte(answer.Status[:4]+string(got))) {
			t.Errorf("%s %s: got %s %.300s, %v; want %s", method, path, answer.Status, got, err, want)
		}
	}
	redis("MSET k zero a:1:x 0", "OK")
	redis("SELECT 1", "OK")
	redis("MSET a:1:x 1 a:2:x 2 a:2:y 3", "OK")

	request("GET", "/v1/kv/k?db=1", "", "404 *")
	request("GET", "/v1/explain/k?db=1", "", `200 *"absent"*`)
	request("PUT", "/v1/kv/k?db=1", "one", "201 ")
	redis("GET k", "one")
	request("DELETE", "/v1/kv/k?db=1", "", "204 ")
	request("GET", "/v1/kv/k", "", "200 zero")
	request("GET", "/v1/kv/k?db=16", "", "400 *from 0 to 15*")

	request("PUT", "/v1/kv/q?db=1&type=list", "["+strings.Repeat(`"0123456789",`, 10_000)+`"last"]`, "201 ")
	redis("LLEN q", "10001")
	request("GET", "/v1/kv/q?db=1", "", `413 *"detail":"the list has 10001 elements*LRANGE*POST /v1/command*`)

	request("GET", "/v1/keys?db=1&match=*:y", "", `200 {"keys":?{"key":"a:2:y"*`)
	request("DELETE", "/v1/keys?db=1&match=a:?:x&prefix=b", "", `200 *"count":0*`)
	request("DELETE", "/v1/keys?db=1&match=a:?:x", "", `200 *"count":2*`)
	redis("KEYS a*", "[a:2:y]")

	request("POST", "/v1/command?db=1", `["FLUSHDB"]`, `200 {"result":"OK"}*`)
	redis("EXISTS a:2:y q", "0")
	request("GET", "/v1/kv/a:1:x", "", "200 0")
	request("POST", "/v1/command?db=1", `["flushall","sync"]`, `200 {"result":"OK"}*`)
	request("GET", "/v1/kv/a:1:x", "", "404 *")
}

func TestWatchSeesOnlyTheTransactionsOfItsDatabase(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Name: "n1", Listen: Listen{Redis: "127.0.0.1:0"}})
	_, redis := redisSession(t, s)
	c, err := client.Options{DB: 3}.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for e, err := range c.Watch(t.Context(), client.WatchOptions{}) {
		if err == nil && e.Kind == client.EventSynced {
			redis("SET k zero", "OK")
			_, err = c.TxnJSON(t.Context(), []byte(`{"then":[{"op":"append","key":"k","value":"three"}]}`))
		}
		if err != nil {
			t.Fatal(err)
		}
		if e.Kind == client.EventPut {
			if e.RawKey() != "k" || string(e.RawValue()) != "three" {
				t.Errorf("got %q = %q, want k = three", e.RawKey(), e.RawValue())
			}
			break
		}
	}
	redis("GET k", "zero")
}
