package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/server"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	m.Run()
}

// fixture is a shard without a source, whose target is a node in this process.
type fixture struct {
	*shard
	t    *testing.T
	lose sync.Map // The next reply for each of these paths is lost.
	// The next request for each of these paths arrives without its body.
	strip sync.Map
	// If timeOut is set, it handles the requests above 16 KiB, which then time out.
	timeOut func(*http.Request)
}

// RoundTrip implements http.RoundTripper.
func (f *fixture) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.timeOut != nil && r.ContentLength > 16<<10 {
		f.timeOut(r)
		return nil, context.DeadlineExceeded
	}
	if _, stripped := f.strip.LoadAndDelete(r.URL.Path); stripped {
		io.Copy(io.Discard, r.Body)
		r.Body.Close()
		r = r.Clone(r.Context())
		r.Body = http.NoBody
	}
	reply, err := http.DefaultTransport.RoundTrip(r)
	if _, lost := f.lose.LoadAndDelete(r.URL.Path); lost && err == nil {
		io.Copy(io.Discard, reply.Body)
		reply.Body.Close()
		return nil, errors.New("the reply was lost")
	}
	return reply, err
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t}
	node, err := server.New(server.Config{Name: "n1", Store: server.Store{Discard: true}, Limits: server.Limits{Memory: 256 << 20}})
	f.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	exited := make(chan error)
	go func() { exited <- node.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		f.must(<-exited)
	})
	f.must(node.AwaitReady(ctx))
	source, err := ParseURL("redis://127.0.0.1:1/0")
	f.must(err)
	follower := NewFollower(source, func(_ string, db int) (*client.Client, error) {
		return client.Options{DB: db, HTTP: &http.Client{Transport: f}}.New(node.HTTPAddr())
	}, t.Logf)
	follower.topology.Store(&Topology{Masters: []string{"source"}})
	follower.target.lead.Store(int64(time.Hour))
	f.must(follower.target.discover(ctx))
	_, err = follower.target.acquire(ctx, sourceName(source))
	f.must(err)
	f.must(follower.reset(ctx, state{}))
	m, err := openManifest(ctx, follower.target, 0)
	f.must(err)
	f.shard = newShard(follower, 0, m, checkpoint{})
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// replicate applies commands as one batch from the source.
func (f *fixture) replicate(commands string) error {
	units, _ := readUnits(encodeStream(commands))
	return f.apply(f.t.Context(), &feed{}, units)
}

// want runs a command as another client, and checks its reply.
func (f *fixture) want(command, want string) {
	f.t.Helper()
	var got json.RawMessage
	f.must(f.target.read(f.t.Context(), call(0, strings.Fields(command)...), &got))
	if string(got) != want {
		f.t.Errorf("%s: got %s, want %s", command, got, want)
	}
}

func TestARepeatedOrDelayedBatchIsAppliedOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	delayed := f.target.encode(batch{ops: []op{call(0, "INCR", "n")}}, f.target.newToken())
	f.lose.Store("/v1/command", true)
	f.must(f.replicate("INCR n"))
	f.must(f.target.read(t.Context(), call(0, delayed...), new(string)))
	f.want("GET n", `"1"`)
}

func TestABatchThatTimesOutIsDividedOnlyIfItWasNotApplied(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	increments := slices.Repeat([]op{call(0, "INCR", "n")}, 1000)
	f.timeOut = func(*http.Request) {}
	f.must(f.target.do(t.Context(), increments...))
	f.want("GET n", `"1000"`)
	f.timeOut = func(r *http.Request) {
		reply, err := http.DefaultTransport.RoundTrip(r)
		f.must(err)
		reply.Body.Close()
	}
	f.must(f.target.do(t.Context(), increments...))
	f.want("GET n", `"2000"`)
}

func TestASupersededImportDoesNotTakeOverAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.want("HSET "+stateKey+" "+fieldToken+" successor-1", "0")
	if _, err := f.target.acquire(t.Context(), sourceName(f.source)); !errors.Is(err, errSuperseded) {
		t.Errorf("got %v, want %v", err, errSuperseded)
	}
	f.want("HGET "+stateKey+" "+fieldToken, `"successor-1"`)
}

func TestOnlyTheSourceExpiresKeysAndFields(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	soon := itoa(time.Now().Add(50 * time.Minute).UnixMilli())
	f.must(f.replicate("SET saved 1 PXAT 5; SET overdue 1 PXAT 5; HSET h saved 1 overdue 1; HPEXPIREAT h 5 FIELDS 2 saved overdue"))
	f.must(f.replicate("INCR saved; PEXPIREAT saved " + soon + "; HINCRBY h saved 1; HPEXPIREAT h " + soon + " FIELDS 1 saved"))
	f.must(f.cleanUp(t.Context(), true))
	f.want("MGET saved overdue", `["2",null]`)
	f.want("PEXPIRETIME saved", soon)
	f.want("HGETALL h", `{"saved":"2"}`)
	f.want("HPEXPIRETIME h FIELDS 1 saved", "["+soon+"]")
	f.want("EXISTS "+stateKey+" "+f.manifest.name, "0")
}

func TestSweepHoldsOnlyImportedKeysThatExpireSoon(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	near := time.Now().Add(3 * time.Hour).UnixMilli()
	far := time.Now().Add(9 * time.Hour).UnixMilli()
	f.must(f.replicate("SET near 1 PXAT " + itoa(near) + "; SET far 1 PXAT " + itoa(far)))
	f.want("SET unrelated 1 PXAT "+itoa(near), `"OK"`)
	f.want("PEXPIRETIME near", itoa(near))
	f.target.lead.Store(int64(4 * time.Hour))
	f.must(f.target.sweep(t.Context(), []*manifest{f.manifest}))
	f.want("PEXPIRETIME near", itoa(near+heldShift))
	f.want("PEXPIRETIME far", itoa(far))
	f.want("PEXPIRETIME unrelated", itoa(near))

	f.must(f.replicate("SET urgent 1 PXAT 5"))
	if ops := f.target.held.releaseOps(); len(ops) != 2 || ops[0].args[1] != "urgent" || ops[1].args[1] != "near" {
		t.Errorf("a release would start with %v", ops)
	}
}

func TestNothingIsAppliedOnceAKeyMayHaveExpired(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.must(f.target.do(t.Context(), setState(fieldSafeUntil, itoa(time.Now().Unix()-1))))
	for _, err := range []error{f.target.sweep(t.Context(), nil), f.replicate("INCR n")} {
		if !errors.Is(err, errLapsed) {
			t.Errorf("got %v, want %v", err, errLapsed)
		}
	}
	f.want("EXISTS n", "0")
}

func TestARunAfterAnInterruptedCutOverOnlyRestoresTTLs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.must(f.replicate("SET overdue 1 PXAT 5; SET n 1"))
	f.must(f.target.do(t.Context(), setState(fieldComplete, "1")))
	f.want("INCR n", "2")
	f.must(NewFollower(f.source, f.target.connect, t.Logf).Run(t.Context()))
	f.want("MGET n overdue", `["2",null]`)
}

func TestSnapshotsAndPayloadsKeepOverdueFieldsUntilTheEnd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	snapshot, err := newTempFile()
	f.must(err)
	defer snapshot.close()
	var fields []collection.Element
	w := rdb.NewWriter(snapshot)
	w.Begin(collection.Hash)
	for i := range 1200 {
		fields = append(fields, collection.Element{Name: []byte(itoa(1000 + i)), Value: make([]byte, 100), Expires: int64(i % 2)})
		f.must(w.Add(fields[i]))
	}
	f.must(errors.Join(w.End(0, []byte("loaded"), 5), w.Finish(), w.Close()))
	f.lose.Store("/v1/bulk", true)
	f.must(f.load(t.Context(), &feed{snapshot: snapshot}))
	f.want("HGET "+stateKey+" "+fieldHeldFields, `"1"`)
	f.must(f.replicate("PERSIST loaded"))

	payload, err := rdb.Dump(collection.Hash, slices.Values(fields[:4]))
	f.must(err)
	ops, err := rewrite(call(0, "RESTORE", "restored", "0", string(payload)), 0)
	f.must(err)
	f.must(f.target.do(t.Context(), ops...))
	f.want("HLEN loaded", "1200")
	f.want("HLEN restored", "4")
	f.must(f.cleanUp(t.Context(), true))
	f.want("HLEN loaded", "600")
	f.want("HLEN restored", "2")
}

func TestCompactionDropsDuplicatesAndDeletedKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, commands := range []string{"MSET a 1 b 1 c 1", "DEL a b", "INCR a; INCR c"} {
		f.must(f.replicate(commands))
	}
	list := "LRANGE " + f.manifest.name + " 0 -1"
	f.want(list, `["0 a","0 b","0 c","0 a"]`)
	f.manifest.limit = 3
	f.must(f.manifest.compact(t.Context(), 2))
	f.must(f.replicate("INCR d"))
	f.must(f.manifest.compact(t.Context(), 9))
	f.want(list, `["0 a","0 d","0 c"]`)
}
