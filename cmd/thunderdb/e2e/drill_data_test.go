package e2e

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	drillLists   = 6
	drillStrings = 200
	// drillDatabase is used beside database 0.
	drillDatabase = 3
	// clientPrefix begins the keys that the drill's clients write.
	clientPrefix = "client/"
)

func drillList(i int) string { return fmt.Sprintf("{%d}list", i%drillLists) }

// writeGeneration changes keys of every type, adds some and deletes some. Each key changes in one step.
func writeGeneration(t *testing.T, m *machine, generation int) {
	t.Helper()
	c := m.redis(0)
	defer c.Close()
	// atomically runs commands, in which # stands for the generation.
	atomically := func(lines ...string) {
		t.Helper()
		await(t, time.Minute, func() error {
			tx := c.TxPipeline()
			for _, line := range lines {
				tx.Do(t.Context(), commandOf(strings.ReplaceAll(line, "#", fmt.Sprint(generation)))...)
			}
			_, err := tx.Exec(t.Context())
			if err != nil && !hasTimedOutUnstarted(err) {
				t.Fatalf("%.60s: %v", lines[0], err)
			}
			return err
		})
	}
	for _, size := range []int{3, 300} {
		each := func(format string) (lines []string) {
			for i := range size {
				lines = append(lines, fmt.Sprintf(format, size, fmt.Sprintf("#-%0200d", i), i))
			}
			return lines
		}
		atomically(append(each("HSET hash%d %s %d"), fmt.Sprintf("HEXPIRE hash%d 90000 FIELDS 1 #-%0200d", size, 1))...)
		atomically(each("SADD set%d %s%d")...)
		atomically(append(each("ZADD sorted%d #.%[3]d %[2]s"), fmt.Sprintf("EXPIRE sorted%d 9000#", size))...)
		atomically(append(each("XADD stream%d * %s %d"),
			fmt.Sprintf("XGROUP CREATE stream%d group# 0", size),
			fmt.Sprintf("XREADGROUP GROUP group# reader COUNT 2 STREAMS stream%d >", size))...)
	}
	for i := range drillLists {
		push := []string{"RPUSH", drillList(i)}
		for element := range 400 {
			push = append(push, fmt.Sprintf("#-%0200d", element))
		}
		atomically(strings.Join(push, " ")+" last", "LTRIM "+drillList(i)+" 150 -1")
	}
	atomically("RPUSH short #", "INCR counter", "PFADD visitors #", "SETBIT bits # 1", "GEOADD places # # place#")
	atomically("SET only# 1", fmt.Sprint("DEL only", generation-1))
	_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for i := range drillStrings {
			p.Set(t.Context(), fmt.Sprint("session/", i), fmt.Sprint("\xff\x00", generation), time.Duration(i%2)*24*time.Hour)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	other := m.redis(drillDatabase)
	defer other.Close()
	doRedis(t, other, "SET", "counter", generation)
}

// hasTimedOutUnstarted reports whether a transaction has waited so long that it was not run, as on a starved machine.
func hasTimedOutUnstarted(err error) bool {
	return redis.HasErrorPrefix(err, "UNAVAILABLE") && strings.Contains(err.Error(), "too little time was left to run it")
}

type datasetKey struct {
	db   int
	name string
}

// dataset describes the type, value and expiry of each key.
type dataset map[datasetKey]string

// readDataset reads all keys with Redis's commands, so that it does not depend on exports.
func readDataset(t *testing.T, m *machine) dataset {
	t.Helper()
	data := dataset{}
	for _, db := range []int{0, drillDatabase} {
		c := m.redis(db)
		for _, key := range doRedis(t, c, "KEYS", "*").([]any) {
			data[datasetKey{db, key.(string)}] = describeKey(t, c, key.(string))
		}
		c.Close()
	}
	return data
}

func describeKey(t *testing.T, c *redis.Client, key string) string {
	t.Helper()
	if strings.HasPrefix(key, clientPrefix) {
		return "present"
	}
	kind := doRedis(t, c, "TYPE", key).(string)
	reads := map[string][]string{
		"string": {"GET %s"},
		"list":   {"LRANGE %s 0 -1"},
		"hash":   {"HGETALL %s", "HPEXPIRETIME %s FIELDS 1 " + fmt.Sprintf("0-%0200d", 1)},
		"set":    {"SMEMBERS %s"},
		"zset":   {"ZRANGE %s 0 -1 WITHSCORES"},
		"stream": {"XRANGE %s - +", "XINFO GROUPS %s", "XPENDING %s group0"},
	}
	var value []byte
	for _, format := range reads[kind] {
		value = fmt.Append(value, doRedis(t, c, commandOf(fmt.Sprintf(format, key))...))
	}
	return fmt.Sprintf("%s of %d bytes, digest %.6x, expiry %v", kind, len(value), sha256.Sum256(value), doRedis(t, c, "PEXPIRETIME", key))
}

func (d dataset) withoutClientKeys() dataset {
	rest := maps.Clone(d)
	maps.DeleteFunc(rest, func(key datasetKey, _ string) bool { return strings.HasPrefix(key.name, clientPrefix) })
	return rest
}

// checkDataset requires that each key is as in one of the allowed states, which includes being absent.
func checkDataset(t *testing.T, what string, got dataset, allowed ...dataset) {
	t.Helper()
	keys := maps.Clone(got)
	for _, state := range allowed {
		maps.Copy(keys, state)
	}
	var wrong []string
	for key := range keys {
		if !slices.ContainsFunc(allowed, func(state dataset) bool { return state[key] == got[key] }) {
			wrong = append(wrong, fmt.Sprintf("%v is %q, want %q", key, got[key], allowed[len(allowed)-1][key]))
		}
	}
	if len(wrong) > 0 {
		t.Fatalf("%s has %d wrong keys:\n%s", what, len(wrong), strings.Join(wrong[:min(len(wrong), 10)], "\n"))
	}
}

// drillClients write through every machine, whether or not it is up. They add keys, and rewrite the last element of the
// large lists, which leaves their contents as they are.
type drillClients struct {
	t    *testing.T
	stop func()

	mu     sync.Mutex // guards what follows
	writes []acknowledgedWrite
	// The procedure may lose the writes between these times.
	lostFrom, lostUntil time.Time
}

type acknowledgedWrite struct {
	key                string
	sent, acknowledged time.Time
}

func startDrillClients(t *testing.T, machines []*machine) *drillClients {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	clients := &drillClients{t: t}
	clients.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(clients.stop)
	for _, m := range machines {
		running.Go(func() { clients.writeThrough(ctx, m) })
	}
	return clients
}

func (d *drillClients) writeThrough(ctx context.Context, m *machine) {
	const pace = 100 * time.Millisecond
	c := m.redis(0)
	defer c.Close()
	for i := 0; sleep.For(ctx, pace); i++ {
		c.LSet(ctx, drillList(i), -1, "last")
		write := acknowledgedWrite{key: fmt.Sprint(clientPrefix, m.name, "/", i), sent: time.Now()}
		if c.Set(ctx, write.key, "", 0).Err() != nil {
			continue
		}
		write.acknowledged = time.Now()
		d.mu.Lock()
		d.writes = append(d.writes, write)
		d.mu.Unlock()
	}
}

// runFor returns once a write has succeeded that was sent some time from now.
func (d *drillClients) runFor(duration time.Duration) {
	d.t.Helper()
	end := time.Now().Add(duration)
	await(d.t, duration+time.Minute, func() error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if len(d.writes) == 0 || d.writes[len(d.writes)-1].sent.Before(end) {
			return errors.New("the clients cannot write")
		}
		return nil
	})
}

// mayLoseSince excuses the writes from a time until now.
func (d *drillClients) mayLoseSince(from time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lostFrom = from
	d.lostUntil = time.Now()
}

// check requires all other acknowledged writes. The clients have stopped.
func (d *drillClients) check(live dataset) {
	d.t.Helper()
	for _, w := range d.writes {
		excused := w.acknowledged.After(d.lostFrom) && w.sent.Before(d.lostUntil)
		if !excused && live[datasetKey{0, w.key}] == "" {
			d.t.Fatalf("%s was acknowledged at %s, and is lost", w.key, w.acknowledged.Format(time.StampMilli))
		}
	}
}
