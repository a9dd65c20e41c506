package server

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

const carefulToken = "00112233445566778899aabbccddeeff"

// deletionNode is a node with the clients shop and careful, of which only shop may flush.
type deletionNode struct {
	*Server
	t *testing.T

	mu  sync.Mutex // guards log
	log bytes.Buffer
}

func runDeletionNode(t *testing.T) *deletionNode {
	file := filepath.Join(t.TempDir(), "clients")
	clients := fmt.Appendf(nil, "shop sha256:%x read write\ncareful sha256:%x read write admin no-flush\n",
		sha256.Sum256([]byte(shopToken)), sha256.Sum256([]byte(carefulToken)))
	if err := os.WriteFile(file, clients, 0o600); err != nil {
		t.Fatal(err)
	}
	n := &deletionNode{t: t}
	n.Server = run(t, Config{
		Token: ownerToken, Tokens: file, Listen: Listen{Redis: "127.0.0.1:0", RedisCluster: "127.0.0.1:0"},
		Logger: hclog.New(&hclog.LoggerOptions{Output: &n.log, Mutex: &n.mu}),
	})
	owner := testenv.NewRedisClient(&redis.Options{Addr: n.RedisClusterAddr(), Password: ownerToken})
	defer owner.Close()
	awaitReply(t, owner.Conn(), "0", "dbsize") // The port then has its slots.
	return n
}

// expectLog checks what was logged since the last call.
func (n *deletionNode) expectLog(event, facts string) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !regexp.MustCompile(event + `: client=127\.0\.0\.1:\d+ ` + regexp.QuoteMeta(facts)).Match(n.log.Bytes()) {
		n.t.Errorf("want %q with %s in the log:\n%s", event, facts, &n.log)
	}
	n.log.Reset()
}

func (n *deletionNode) expectStatus(token, method, path, body string, want int) {
	n.t.Helper()
	req, err := http.NewRequestWithContext(n.t.Context(), method, n.URL()+path, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		n.t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != want {
		n.t.Errorf("%s %s %s: status %d, want %d", method, path, body, resp.StatusCode, want)
	}
}

func TestNoFlushTokenDeletesOnlyNamedKeys(t *testing.T) {
	t.Parallel()
	n := runDeletionNode(t)
	const auth = "AUTH " + carefulToken + ";"
	expectPipeline(t, n.RedisAddr(), auth+"SET a kept", "+OK +OK")
	for _, addr := range []string{n.RedisAddr(), n.RedisClusterAddr()} {
		expectPipeline(t, addr, auth+"FLUSHALL;FLUSHDB ASYNC", "+OK -NOPERM * -NOPERM *")
		n.expectLog("flush refused", "token_name=careful")
		expectPipeline(t, addr, auth+"MULTI;FLUSHDB;SET a lost;EXEC", "+OK +OK -NOPERM * +QUEUED -EXECABORT *")
		n.expectLog("flush refused", "token_name=careful")
	}
	n.expectStatus(carefulToken, "POST", "/v1/command", `["FLUSHALL"]`, http.StatusForbidden)
	n.expectStatus(carefulToken, "POST", "/v1/command", `["EVAL","return redis.call('FLUSHALL')","0"]`, http.StatusConflict) // No script may flush.
	n.expectStatus(carefulToken, "DELETE", "/v1/keys?match=*&dry_run=true", "", http.StatusOK)
	n.expectStatus(carefulToken, "DELETE", "/v1/keys?match=*", "", http.StatusForbidden)
	n.expectLog("range deletion refused", `token_name=careful db=0 match="*"`)
	expectPipeline(t, n.RedisAddr(), auth+"GET a;DEL a", "+OK $4 kept :1")
}

func TestMassDeletionsAreLoggedWithTheirClient(t *testing.T) {
	t.Parallel()
	n := runDeletionNode(t)
	const auth = "AUTH " + shopToken + ";"
	expectPipeline(t, n.RedisAddr(), auth+"CLIENT SETNAME worker;FLUSHALL", "+OK +OK +OK")
	n.expectLog("flush started", `token_name=shop db=all client_name="worker"`)
	expectPipeline(t, n.RedisAddr(), auth+"MULTI;SELECT 2;FLUSHDB;EXEC", "*2 +OK +OK")
	n.expectLog("flush started", "token_name=shop db=2")
	expectPipeline(t, n.RedisClusterAddr(), auth+"FLUSHALL", "+OK +OK")
	n.expectLog("flush started", `token_name=shop db=0 slots="0-16383"`)
	n.expectStatus(ownerToken, "POST", "/v1/command?db=3", `["FLUSHDB"]`, http.StatusOK)
	n.expectLog("flush started", `token_name="cluster token" db=3`)
	expectPipeline(t, n.RedisAddr(), auth+"SET b 1", "+OK +OK")
	n.expectStatus(shopToken, "DELETE", "/v1/keys?start=a%0A", "", http.StatusOK)
	n.expectLog("range deletion finished", `token_name=shop db=0 start="a\n" keys=1 complete=true`)
}
