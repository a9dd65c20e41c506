package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// output takes what a program writes, a write each. What does not fit, because
// nobody has waited for it, is lost.
type output chan string

// Write implements io.Writer.
func (o output) Write(p []byte) (int, error) {
	select {
	case o <- string(p):
	default:
	}
	return len(p), nil
}

// program is a command line that runs in this process.
type program struct {
	t              *testing.T
	stdout, stderr output
	cancel         context.CancelFunc
	code           chan int
}

// start runs args until the test ends, or stop is called.
func start(t *testing.T, args ...string) *program {
	ctx, cancel := context.WithCancel(context.Background())
	p := &program{t, make(output, 1000), make(output, 1000), cancel, make(chan int, 1)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		p.code <- run(ctx, args, strings.NewReader(""), p.stdout, p.stderr)
	}()
	t.Cleanup(func() { cancel(); <-ended })
	return p
}

// await returns the groups of the first write that pattern matches.
func (p *program) await(o output, pattern string) []string {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	giveUp := time.After(2 * time.Minute) // a busy machine may be slow
	var seen strings.Builder
	for {
		select {
		case text := <-o:
			if groups := re.FindStringSubmatch(text); groups != nil {
				return groups[1:]
			}
			seen.WriteString(text)
		case <-giveUp:
			p.t.Fatalf("never wrote %s, but\n%s", pattern, &seen)
		case code := <-p.code:
			if len(o) > 0 { // which it wrote before
				p.code <- code
				continue
			}
			p.t.Fatalf("ended with %d before it wrote %s, but\n%s", code, pattern, &seen)
		}
	}
}

// stop asks the program to end, and returns its exit code.
func (p *program) stop() int {
	p.cancel()
	return <-p.code
}

func connect(t *testing.T, addrs ...string) *client.Client {
	t.Helper()
	c, err := client.New(addrs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// A node creates a cluster and loads its file, and another joins it. Both exit with 0 when they are stopped.
func TestServe(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "pairs.csv")
	if err := os.WriteFile(file, []byte("key,value\na,1\nb,2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--store", "memory", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0"}
	first := start(t, append(args, "--name", "first", "--data", file)...)
	addr := first.await(first.stderr, `serving: .*http=(\S+)`)[0]
	first.await(first.stderr, `loaded: .*read=2 stored=2`)
	db := connect(t, addr)
	state, err := db.Cluster(t.Context())
	if err != nil || len(state.Members) != 1 {
		t.Fatalf("cluster = %+v, %v", state, err)
	}

	second := start(t, append(args, "--name", "second", "--log-format", "json", "--join", state.Members[0].Gossip)...)
	other := connect(t, second.await(second.stderr, `"http":"([^"]+)"`)[0])
	err = poll(t.Context(), func() (bool, error) { return other.Ready(t.Context()) == nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{"a": "1", "b": "2"} {
		if item, err := other.Get(t.Context(), key); err != nil || string(item.Value) != want {
			t.Errorf("get %s through the node that joined: %+v, %v", key, item, err)
		}
	}
	if code := second.stop(); code != exitDone {
		t.Errorf("the second node ended with %d", code)
	}
	if code := first.stop(); code != exitDone {
		t.Errorf("the first node ended with %d", code)
	}
}

func TestServeFirstNamesTheFlagsForDiskAndRedis(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags []string
		want  []string
	}{
		"memory":        {[]string{"--store", "memory"}, []string{"--data-dir", "--redis"}},
		"disk":          {[]string{"--data-dir", t.TempDir()}, []string{"--redis"}},
		"Redis":         {[]string{"--store", "memory", "--redis", "127.0.0.1:0"}, []string{"--data-dir"}},
		"Redis Cluster": {[]string{"--eviction", "allkeys-lru", "--redis-cluster-addr", "127.0.0.1:0", "--redis-standby-addr", "127.0.0.1:0"}, []string{"--data-dir"}},
		"both":          {[]string{"--store", "disk:" + t.TempDir(), "--redis", "127.0.0.1:0"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t, append([]string{"serve", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0"}, c.flags...)...)
			var named []string
			for {
				flag := p.await(p.stderr, `\[INFO\].*(?:(--data-dir|--redis) | serving: )`)[0]
				if flag == "" {
					break
				}
				named = append(named, flag)
			}
			if !slices.Equal(named, c.want) {
				t.Errorf("the first lines name %q, want %q", named, c.want)
			}
		})
	}
}

// The lines that demo prints work as they stand.
func TestDemo(t *testing.T) {
	t.Parallel()
	p := start(t, "demo", "--nodes", "2", "--http", "127.0.0.1:0")
	addrs := p.await(p.stdout, `(?s)curl -X PUT -H 'Content-Type: text/plain' -d 'good morning' http://(\S+)/v1/kv/greeting\n  curl http://(\S+)/v1/kv/greeting\n.*mymaster at (\S+)\.\n`)
	if addrs[0] == addrs[1] {
		t.Errorf("both lines name %s", addrs[0])
	}
	if _, err := connect(t, addrs[0]).Put(t.Context(), "greeting", []byte("good morning")); err != nil {
		t.Fatal(err)
	}
	if item, err := connect(t, addrs[1]).Get(t.Context(), "greeting"); err != nil || string(item.Value) != "good morning" {
		t.Errorf("get = %+v, %v", item, err)
	}
	sentinel := redis.NewClient(testenv.Patient(&redis.Options{Addr: addrs[2]}))
	defer sentinel.Close()
	if info := sentinel.Info(t.Context(), "server"); !strings.Contains(info.Val(), "redis_mode:sentinel") {
		t.Errorf("the address for Sentinel clients answers %v", info)
	}
	if code := p.stop(); code != exitDone {
		t.Errorf("demo ended with %d", code)
	}
}

// An address that is taken ends the program, and names the flag.
func TestServeOnAnAddressThatIsTaken(t *testing.T) {
	t.Parallel()
	first := start(t, "demo", "--nodes", "1", "--http", "127.0.0.1:0")
	addr := first.await(first.stdout, `http://(\S+)\n`)[0]
	second := start(t, "serve", "--store", "memory", "--http", addr, "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0")
	second.await(second.stderr, `--http`)
	if code := <-second.code; code != exitFailed {
		t.Errorf("ended with %d, want %d", code, exitFailed)
	}
}

// What a node stores is its user's alone, also in a directory that was open to others.
func TestStoreIsPrivate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil { //nolint:gosec // as mkdir makes it
		t.Fatal(err)
	}
	p := start(t, "serve", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--store", "disk:"+dir)
	p.await(p.stderr, `ready: `)
	files := 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		files++
		info, err := d.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v", path, info.Mode())
		}
		return err
	})
	if err != nil || files < 5 {
		t.Errorf("%d files, %v", files, err)
	}
}
