package server

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// listingLua defines functions that return keys as one sorted string.
const listingLua = `
	local function join(keys) table.sort(keys) return table.concat(keys, ',') end
	local function keys(pattern) return join(redis.call('keys', pattern)) end
	local function scan(...)
		local cursor, all = 0, {}
		repeat
			local page = redis.call('scan', cursor, ...)
			for _, key in ipairs(page[2]) do all[#all + 1] = key end
			cursor = tonumber(page[1])
		until cursor == 0
		return join(all)
	end `

func wantScript(t *testing.T, c redis.Scripter, want, source string, keys ...string) {
	t.Helper()
	got, err := c.Eval(t.Context(), listingLua+source, keys).Result()
	if err != nil {
		got = err
	}
	if text := fmt.Sprint(got); text != want && (err == nil || !strings.HasPrefix(text, want)) {
		t.Errorf("%s\n got %.300s\nwant %.300s", source, text, want)
	}
}

func TestScriptListsItsOwnWrites(t *testing.T) {
	t.Parallel()
	c, do := redisSession(t, run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}}))
	wantScript(t, c, "[0 <nil>  ]", `return {redis.call('dbsize'), redis.call('randomkey'), keys('*'), scan()}`)
	do("mset a:1 x a:2 x a:3 x b x", "OK")
	wantScript(t, c, "[a:1,a:2,a:3 a:3,a:4,a:5 a:3,a:4,a:5 a:3,a:5 4]", `
		local before = keys('a:*')
		redis.call('del', 'a:1', 'a:3') redis.call('pexpire', 'a:2', 0) redis.call('set', 'a:4', 1)
		redis.call('rpush', 'a:3', 1) redis.call('rpush', 'a:5', 1) redis.call('set', 'a:6', 1) redis.call('del', 'a:6')
		return {before, keys('a:*'), scan('match', 'a:?'), scan('type', 'list'), redis.call('dbsize')}`, "a:1")
	wantScript(t, c, "[ c 1 c a:3,a:4,a:5,b]", `
		redis.call('select', 1) local before = keys('*') redis.call('set', 'c', 1)
		local after = {before, scan(), redis.call('dbsize'), redis.call('randomkey')}
		redis.call('select', 0) after[5] = keys('*') return after`)
	wantScript(t, c, "4", `local n = 0 while redis.call('randomkey') do n = n + redis.call('del', redis.call('randomkey') or '') end return n`)
	wantScript(t, c, "ERR invalid cursor", `return redis.call('scan', 'x')`)
	wantScript(t, c, "ERR syntax error", `return redis.call('scan', 0, 'count', 0)`)
	awaitReply(t, c, "*redis_version:*db1:keys=1,*", "eval", "return redis.call('info', 'everything')", 0)
	do("select 1", "OK")
	do("eval_ro return(redis.call('keys','*')) 0", "[c]")
	do("multi", "OK")
	do("set d 1", "QUEUED")
	do("eval return(redis.call('keys','d')) 0", "QUEUED")
	do("exec", "[OK [d]]")
}

func TestScriptScansManyPages(t *testing.T) {
	t.Parallel()
	c, do := redisSession(t, run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}}))
	var pairs []any
	for _, key := range numbered("old", 1100) {
		pairs = append(pairs, key, 1)
	}
	if err := c.MSet(t.Context(), pairs...).Err(); err != nil {
		t.Fatal(err)
	}
	// A script's cursor is that of a connection, and the reverse.
	first, cursor := c.Scan(t.Context(), 0, "", 10).Val()
	wantScript(t, c, fmt.Sprint([]any{cursor, len(first)}), `local page = redis.call('scan', 0) return {page[1], #page[2]}`)
	wantScript(t, c, "[true 1250]", `
		for i = 1, 200 do redis.call('set', 'new' .. i, 1) end
		for i = 1, 50 do redis.call('del', 'old' .. i) end
		return {tostring(scan() == keys('*')), #redis.call('keys', '*')}`)
	wantScript(t, c, "200", `
		local cursor, n = 0, 0
		repeat
			local page = redis.call('scan', cursor, 'match', 'new*')
			for _, key in pairs(page[2]) do n = n + redis.call('del', key) end
			cursor = tonumber(page[1])
		until cursor == 0
		return n`)
	do("dbsize", "1050")
}

func TestScriptListingRespectsTheTokenPrefix(t *testing.T) {
	t.Parallel()
	s, owner := runWithShop(t)
	if err := owner.MSet(t.Context(), "shop/a", 1, "secret", 2).Err(); err != nil {
		t.Fatal(err)
	}
	shop := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Password: shopToken})
	defer shop.Close()
	wantScript(t, shop, "[shop/a shop/a [shop/c 0]]", `return {keys('shop/*'), scan('match', 'shop/*'), redis.call('pubsub', 'numsub', 'shop/c')}`)
	wantScript(t, shop, "# Keyspace\r\n", `return redis.call('info', 'keyspace')`)
	for _, call := range []string{"'keys', '*'", "'keys', 's*'", "'scan', 0", "'dbsize'", "'randomkey'", "'pubsub', 'channels'", "'pubsub', 'numsub', 'c'"} {
		wantScript(t, shop, "NOPERM", "return redis.call("+call+")")
	}
}

func TestScriptsSeeTheWholeCluster(t *testing.T) {
	t.Parallel()
	nodes := runThree(t, Config{})
	var conns []*redis.Conn
	for _, n := range nodes {
		c, _ := redisSession(t, n.Server)
		conns = append(conns, c)
	}
	t.Run("acknowledged writes", func(t *testing.T) {
		for i := range 3 { // the stores have only claims on the first two keys, until the write-back
			wantScript(t, conns[i], "1", fmt.Sprintf(`redis.call('del', 'w:%d') redis.call('set', 'w:%d', 1) return 1`, i-1, i), "x", "y")
			conns[(i+1)%3].Set(t.Context(), "w:plain", 1, 0)
			wantScript(t, conns[(i+2)%3], fmt.Sprintf("[w:%d,w:plain w:%[1]d,w:plain]", i), `return {keys('w:*'), scan('match', 'w:*')}`)
		}
	})
	t.Run("listed keys exist when they are read", func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var churn sync.WaitGroup
		defer churn.Wait()
		defer stop()
		churn.Go(func() {
			for ctx.Err() == nil {
				conns[1].Set(t.Context(), "flicker", 1, 0)
				conns[1].Del(t.Context(), "flicker")
			}
		})
		for range 15 {
			wantScript(t, conns[0], "0", `return #redis.call('keys', 'flick*') - redis.call('exists', 'flicker')`)
		}
	})
	t.Run("receivers", func(t *testing.T) {
		dialLines(t, nodes[1].RedisAddr(), "SUBSCRIBE news;SSUBSCRIBE news;PING")("pong")
		dialLines(t, nodes[2].RedisAddr(), "SUBSCRIBE news;PSUBSCRIBE n*;PING")("pong")
		const publish = `return {redis.call('publish', 'news', 1), redis.pcall('spublish', 'news', 1)}`
		for _, c := range conns {
			awaitReply(t, c, "[3 1]", "eval", publish, 0)
			awaitReply(t, c, "[3 1]", "eval", "redis.call('incr', KEYS[1]) "+publish, 1, "one key")
			awaitReply(t, c, "[3 1]", "eval", publish, 2, "x", "y")
		}
		awaitReply(t, conns[0], "[[news 2] [news] 1]", "eval",
			`return {redis.call('pubsub', 'numsub', 'news'), redis.call('pubsub', 'channels'), redis.call('pubsub', 'numpat')}`, 0)
		eventually(t, func() error {
			multi := conns[0].TxPipeline()
			plain, script := multi.Publish(t.Context(), "news", 1), multi.Eval(t.Context(), publish, nil)
			if _, err := multi.Exec(t.Context()); plain.Val() != 3 || fmt.Sprint(script.Val()) != "[3 1]" {
				return fmt.Errorf("in MULTI: %v, %v, %w", plain, script, err)
			}
			return nil
		})
	})
}
