package server

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestDefaultValueLimitFollowsMemoryAndStore(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		memory int64
		store  Store
		want   int64
	}{
		{128, Store{URL: "disk:d"}, 1},
		{256, Store{URL: "memory"}, 1},
		{256, Store{URL: "disk:d"}, 2},
		{1024, Store{URL: "memory"}, 8},
		{1024, Store{URL: "disk:d"}, 16},
		{1024, Store{URL: "redis://host:1"}, 6},
		{2048, Store{URL: "memory"}, 16},
		{2048, Store{URL: "memory", MaxMemory: 64 * mib}, 4},
	} {
		p, err := planMemory(test.memory*mib, 0, &test.store)
		got := p.defaultValue(&test.store)
		if err = errors.Join(err, p.check(got, new(Config).setting)); err != nil || got != test.want*mib {
			t.Errorf("%+v: got %d bytes, %v", test, got, err)
		}
	}
}

func redisOf(t *testing.T, s *Server) *redis.Client {
	t.Helper()
	r := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr()})
	t.Cleanup(func() { r.Close() })
	return r
}

func TestASmallNodeLowersTheDefaultValueLimit(t *testing.T) {
	t.Parallel()
	ctx, large := t.Context(), strings.Repeat("v", 2*mib)
	big := run(t, Config{Name: "big", Limits: Limits{Memory: 2 * gib}, Listen: Listen{Redis: "127.0.0.1:0"}})
	r := redisOf(t, big)
	if err := errors.Join(r.Set(ctx, "k", large, 0).Err(), r.RPush(ctx, "q", large).Err()); err != nil {
		t.Fatal(err)
	}
	small := run(t, Config{Name: "small", Limits: Limits{Memory: 192 * mib}, Cluster: Cluster{Join: []string{big.GossipAddr()}}})
	for range sleep.Ticks(ctx, time.Millisecond) {
		if r.ConfigGet(ctx, "proto-max-bulk-len").Val()["proto-max-bulk-len"] == fmt.Sprint(mib) {
			break
		}
	}
	_, putErr := big.Client().Put(ctx, "new", []byte(large))
	for way, err := range map[string]error{
		"Put": putErr, "SET": r.Set(ctx, "new", large, 0).Err(), "APPEND": r.Append(ctx, "k", "x").Err(),
		"a transaction": r.Eval(ctx, "redis.call('set', KEYS[1], 1) redis.call('setrange', KEYS[2], 2^21, 1)", []string{"a", "b"}).Err(),
	} {
		if !strings.Contains(fmt.Sprint(err), fmt.Sprint(mib)) {
			t.Errorf("%s: got %v", way, err)
		}
	}
	// What is stored stays usable.
	item, err := small.Client().Get(ctx, "k")
	err = errors.Join(err, r.Expire(ctx, "k", time.Hour).Err(), r.Eval(ctx, "return redis.call('persist', KEYS[1])", []string{"k", "a"}).Err())
	if err != nil || string(item.Value) != large || r.LPop(ctx, "q").Val() != large {
		t.Errorf("a value from before is lost or stuck: %v", err)
	}
}

func TestRefusalsBySizeAreCountedLoggedAndShown(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	var logging sync.Mutex
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &logging})
	s := run(t, Config{Limits: Limits{Value: 1000}, Listen: Listen{Redis: "127.0.0.1:0"}, Logger: logger})
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	ctx, r, large, want := t.Context(), redisOf(t, s), strings.Repeat("v", 1025), 0
	expect := func(what string, refusals int) {
		t.Helper()
		want += refusals
		if info := r.Info(ctx, "stats").Val(); !strings.Contains(info, fmt.Sprintf("total_size_refusals:%d\r", want)) {
			t.Fatalf("after %s, want %d refusals in\n%s", what, want, info)
		}
	}
	r.Set(ctx, "k", large[:1000], 0)
	r.HSet(ctx, "k", "f", "v")
	r.Eval(ctx, "return redis.error_reply('ERR the order is too large')", nil)
	remote.Get(ctx, "missing")
	remote.Import(ctx, client.Text, strings.NewReader("k "+large), func(client.BulkLine) {}, client.ImportDryRun())
	expect("other errors and a dry run", 0)
	for _, args := range [][]string{
		{"SET", "k", large}, {"RPUSH", "l", large}, {"APPEND", "k", "x"}, {"SETRANGE", "k", "999999999", "x"},
		{"EVAL", "redis.call('set', KEYS[1], ('x'):rep(2000))", "1", "k"}, {"EVAL", "redis.call('rpush', KEYS[2], ('x'):rep(2000))", "2", "k", "l"},
	} {
		anys := make([]any, len(args))
		for i := range args {
			anys[i] = args[i]
		}
		r.Do(ctx, anys...)
		remote.Command(ctx, 0, args)
		s.Client().Command(ctx, 0, args)
		expect(fmt.Sprintf("%.60q", args), 3)
	}
	for _, value := range []string{large, "x"} {
		r.TxPipelined(ctx, func(p redis.Pipeliner) error {
			return errors.Join(p.Set(ctx, "a", 1, 0).Err(), p.Append(ctx, "k", value).Err())
		})
		expect("MULTI", 1)
	}
	for _, db := range []goClient{remote, s.Client()} {
		db.Put(ctx, "k", []byte(large))
		db.Put(ctx, large, nil)
		db.Batch(ctx, []client.BatchOp{client.PutOp("k", []byte(large))})
		expect("puts", 3)
	}
	records := fmt.Sprintf(`{"key":"k","value":"%s"}`+"\n"+`{"key":"l","type":"list","elements":["%[1]s"]}`, large)
	remote.Import(ctx, client.NDJSON, strings.NewReader(records), func(client.BulkLine) {})
	remote.Import(ctx, client.Text, strings.NewReader("k "+strings.Repeat(large, 200)), func(client.BulkLine) {})
	expect("imports", 3)

	scraped, err := remote.Document(ctx, "/metrics")
	if text := string(scraped); err != nil || !strings.Contains(text, fmt.Sprintf("thunderdb_size_refusals_total %d\n", want)) || !strings.Contains(text, "thunderdb_max_value_bytes 1000\n") {
		t.Errorf("the metrics lack %d refusals or the limit: %v", want, err)
	}
	for range sleep.Ticks(ctx, 20*time.Millisecond) { // the status is cached
		if status, err := remote.Cluster(ctx); err != nil || slices.ContainsFunc(status.Problems, func(p client.Fault) bool { return p.Warning == "size" }) {
			if err != nil || status.State != client.StateOK {
				t.Errorf("got %+v, %v", status, err)
			}
			break
		}
	}
	logging.Lock()
	defer logging.Unlock()
	if lines := strings.Count(log.String(), "exceeds a size limit"); lines < 4 || lines > want/2 {
		t.Errorf("want a line for each of four sources in\n%s", &log)
	}
}

func TestOnlyTheValueLimitIsReportedAsSuch(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Limits: Limits{Value: 2000}, Listen: Listen{Redis: "127.0.0.1:0"}})
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	ctx := t.Context()
	r := redisOf(t, s)
	longKey := strings.Repeat("k", 1025)
	large := strings.Repeat("v", 2001)
	r.Set(ctx, "full", large[1:], 0)
	importText := func(text string) {
		remote.Import(ctx, client.Text, strings.NewReader(text), func(client.BulkLine) {})
	}
	eval := func(source string) func() { return func() { r.Eval(ctx, source, []string{"a", "b"}) } }
	for name, test := range map[string]struct {
		send       func()
		valueLimit bool
	}{
		"a long key":              {func() { remote.Put(ctx, longKey, nil) }, false},
		"a long key, embedded":    {func() { s.Client().Put(ctx, longKey, nil) }, false},
		"a long key in SET":       {func() { r.Set(ctx, longKey, "v", 0) }, false},
		"a long key in a script":  {eval("redis.call('set', ('k'):rep(1025), 1)"), false},
		"a long key in an import": {func() { importText(longKey + " v") }, false},
		"a long channel":          {func() { r.Publish(ctx, longKey, "v") }, false},
		"a long batch":            {func() { remote.Batch(ctx, slices.Repeat([]client.BatchOp{client.PutOp("k", nil)}, 10_001)) }, false},
		"many keys":               {func() { remote.Command(ctx, 0, append([]string{"MGET"}, slices.Repeat([]string{"k"}, 10_001)...)) }, false},

		"PUT":                    {func() { remote.Put(ctx, "k", []byte(large)) }, true},
		"Put, embedded":          {func() { s.Client().Put(ctx, "k", []byte(large)) }, true},
		"a batch":                {func() { remote.Batch(ctx, []client.BatchOp{client.PutOp("k", []byte(large))}) }, true},
		"a command":              {func() { remote.Command(ctx, 0, []string{"SET", "k", large}) }, true},
		"APPEND as a command":    {func() { remote.Command(ctx, 0, []string{"APPEND", "full", "v"}) }, true},
		"SET":                    {func() { r.Set(ctx, "k", large, 0) }, true},
		"APPEND":                 {func() { r.Append(ctx, "full", "v") }, true},
		"SETRANGE":               {func() { r.SetRange(ctx, "k", 999_999_999, "v") }, true},
		"a value in a script":    {eval("redis.call('set', KEYS[1], ('x'):rep(3000))"), true},
		"an element in a script": {eval("redis.call('rpush', KEYS[2], ('x'):rep(3000))"), true},
		"an import":              {func() { importText("k " + large) }, true},
	} {
		sizes := s.first.process.Service.Sizes
		all := sizes.Refusals()
		values, _ := sizes.ValueRefusals()
		test.send()
		valuesAfter, _ := sizes.ValueRefusals()
		if counted := sizes.Refusals() - all; counted != 1 || (valuesAfter > values) != test.valueLimit {
			t.Errorf("%s counts as %d refusals, %d of them by the value limit", name, counted, valuesAfter-values)
		}
	}
}

func TestLongKeyCausesNoWarning(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Limits: Limits{Value: 2000}})
	ctx := t.Context()
	s.Client().Put(ctx, strings.Repeat("k", 1025), nil)
	s.Client().Put(ctx, "k", make([]byte, 2001)) // Its warning shows that the status is up to date.
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	for range sleep.Ticks(ctx, 20*time.Millisecond) {
		status, err := remote.Cluster(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if i := slices.IndexFunc(status.Problems, func(p client.Fault) bool { return p.Warning == "size" }); i >= 0 {
			if what := status.Problems[i].What; !strings.Contains(what, "refused 1 request ") {
				t.Errorf("got %q, want only the value to count", what)
			}
			return
		}
	}
}
