package nodetest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	api "github.com/thunderdb/thunderdb/client"
)

// risingKey is a key whose writes only ever raise a number.
type risingKey struct {
	name  string
	raise []string
	// reads return the number, in the last six digits of their reply.
	reads [][]string
	// isCounter says that the value is the number, so that MGET and HTTP can read it too.
	isCounter bool
}

// risingKeys returns keys of each data type. The large ones outgrow a reply's size limit, or an inline collection.
func risingKeys(prefix string, withLarge bool) []risingKey {
	var keys []risingKey
	for i := range 2 {
		counter := fmt.Sprint(prefix, "counter", i)
		keys = append(keys, risingKey{
			name:      counter,
			raise:     []string{"INCR", counter},
			reads:     [][]string{{"GET", counter}},
			isCounter: true,
		})
	}
	hash := prefix + "hash"
	zset := prefix + "zset"
	keys = append(keys,
		risingKey{name: hash, raise: []string{"HINCRBY", hash, "n", "1"}, reads: [][]string{{"HGET", hash, "n"}}},
		risingKey{name: zset, raise: []string{"ZINCRBY", zset, "1", "n"}, reads: [][]string{{"ZSCORE", zset, "n"}}},
	)
	if !withLarge {
		return keys
	}
	// Only an executor knows the length of a large list, while its replicas know its expiry.
	const pushAndExpire = `local length = redis.call('RPUSH', KEYS[1], ARGV[1])
		redis.call('PEXPIREAT', KEYS[1], 4000000000000 + length)
		return length`
	text := prefix + "text"
	list := prefix + "list"
	return append(keys,
		risingKey{name: text, raise: []string{"APPEND", text, pad("x")}, reads: [][]string{{"STRLEN", text}}},
		risingKey{
			name:  list,
			raise: []string{"EVAL", pushAndExpire, "1", list, pad("x")},
			reads: [][]string{{"LLEN", list}, {"PEXPIRETIME", list}},
		},
	)
}

// orderLoad sends pipelines and batches that repeat keys, while other clients write those keys. No client may see a key go back.
type orderLoad struct {
	*search
	clients *clients
	keys    []risingKey
	// companion is written in transactions together with the keys, which are then claimed.
	companion string
	transport *http.Transport
}

func (s *search) startRepeatedKeys() workload {
	prefix := oneOf(s.operator.dice, "", "", s.hashTags[0]) + "order/"
	l := &orderLoad{
		search:    s,
		clients:   s.newClients(nil, 2*s.plan.pace),
		keys:      risingKeys(prefix, !s.plan.runs("eviction")),
		companion: prefix + "companion",
		transport: &http.Transport{DialContext: s.dialHTTP},
	}
	readers := make([]*orderReader, 2)
	for id := range readers {
		readers[id] = &orderReader{load: l, highest: map[string]int{}}
		l.clients.repeat(id, readers[id].step)
	}
	l.clients.repeat(len(readers), l.readWhileWrittenInTurn)
	return workload{clients: l.clients, verifyRemains: func() {}, verify: func() {
		for _, key := range l.keys {
			reply := s.mustAnswer(key.reads[0]...)
			for _, reader := range readers {
				reader.saw(key.name, reply, "the last read")
			}
		}
	}}
}

// raise writes some keys several times in quick succession.
func (l *orderLoad) raise(dice *rand.Rand, keys []risingKey) {
	through := l.clients.node(dice, "")
	if through == "" {
		return
	}
	conn := l.dial(through)
	defer conn.close()
	claims := dice.IntN(4) == 0
	for range 4 {
		command := oneOf(dice, keys...).raise
		var reply string
		if claims {
			reply = conn.multi(command, []string{"INCR", l.companion})
		} else {
			reply = conn.pipeline(command)[0]
		}
		l.expectOutcome(command[0], reply)
		if failed(reply) {
			return
		}
	}
}

// readWhileWrittenInTurn writes rising numbers to a few new keys, round robin, while other clients pipeline reads of them.
func (l *orderLoad) readWhileWrittenInTurn(dice *rand.Rand, through string) {
	const readers, writes = 3, 12
	keys := make([]string, 2+dice.IntN(2))
	for i := range keys {
		keys[i] = fmt.Sprint(l.companion, "/", dice.Uint64())
	}
	var written atomic.Bool
	var reading sync.WaitGroup
	defer reading.Wait()
	defer written.Store(true)
	for range readers {
		readersDice := rand.New(rand.NewPCG(dice.Uint64(), 0))
		reading.Go(func() {
			for range writes {
				if written.Load() || !l.readInOrder(readersDice, keys) {
					return
				}
			}
		})
	}
	for number := range writes {
		reply := l.do(through, "SET", keys[number%len(keys)], strconv.Itoa(number))
		l.expectOutcome("SET", reply)
		if failed(reply) {
			return
		}
	}
}

// readInOrder sends one pipeline of GETs for readWhileWrittenInTurn. None may return a number that was overwritten before
// an earlier reply's number was written. It reports whether all were served.
func (l *orderLoad) readInOrder(dice *rand.Rand, keys []string) (served bool) {
	through := l.clients.node(dice, "")
	if through == "" {
		return false
	}
	var indexes []int
	var commands [][]string
	for range drawLength(dice) {
		index := dice.IntN(len(keys))
		indexes = append(indexes, index)
		commands = append(commands, []string{"GET", keys[index]})
	}
	replies := l.pipeline(through, commands...)
	highest := -1
	for i, reply := range replies {
		l.expectOutcome("GET", reply)
		if failed(reply) {
			continue
		}
		number := indexes[i] - len(keys) // That precedes the key's first write.
		if reply != "nil" {
			number, _ = strconv.Atoi(reply)
		}
		if overwrittenBy := number + len(keys); overwrittenBy <= highest {
			l.t.Errorf("pipelined GETs of the keys %v of %q return %q, an older state after a newer one", indexes, keys, replies)
			return false
		}
		highest = max(highest, number)
	}
	return !slices.ContainsFunc(replies, failed)
}

// orderReader is one client of an orderLoad.
type orderReader struct {
	load    *orderLoad
	highest map[string]int // It has the highest number that this client has seen in each key.
}

// step reads one or two keys while other clients send a burst of writes to them.
func (r *orderReader) step(dice *rand.Rand, through string) {
	l := r.load
	keys := []risingKey{oneOf(dice, l.keys...)}
	if dice.IntN(2) == 0 {
		keys = append(keys, oneOf(dice, l.keys...))
	}
	var writing sync.WaitGroup
	defer writing.Wait()
	for range 2 {
		writersDice := rand.New(rand.NewPCG(dice.Uint64(), 0))
		writing.Go(func() { l.raise(writersDice, keys) })
	}
	for range 4 {
		send := r.sendPipeline
		if keys[0].isCounter && keys[len(keys)-1].isCounter {
			send = oneOf(dice, r.sendPipeline, r.sendBatch, r.sendAtomicReads)
		}
		if served := send(dice, through, keys); !served {
			return
		}
	}
}

// drawLength returns the number of commands in a pipeline or batch.
func drawLength(dice *rand.Rand) int { return oneOf(dice, 2, 3, 8, 24) }

// sendPipeline sends reads and occasionally a write. It reports whether all were served.
func (r *orderReader) sendPipeline(dice *rand.Rand, through string, keys []risingKey) (served bool) {
	var names []string
	var commands [][]string
	for range drawLength(dice) {
		key := oneOf(dice, keys...)
		command := oneOf(dice, key.reads...)
		if dice.IntN(24) == 0 {
			command = key.raise
		}
		names = append(names, key.name)
		commands = append(commands, command)
	}
	replies := r.load.pipeline(through, commands...)
	request := fmt.Sprintf("the pipeline %s with the replies %q", describeCommands(commands), replies)
	served = true
	for i, reply := range replies {
		r.load.expectOutcome(commands[i][0], reply)
		if failed(reply) {
			served = false
			continue
		}
		r.saw(names[i], reply, request)
	}
	return served
}

// sendAtomicReads sends a pipeline of MGETs, each of which names a counter twice. It reports whether all were served.
func (r *orderReader) sendAtomicReads(dice *rand.Rand, through string, counters []risingKey) (served bool) {
	var commands [][]string
	for range drawLength(dice) {
		name := oneOf(dice, counters...).name
		commands = append(commands, []string{"MGET", name, oneOf(dice, counters...).name, name})
	}
	replies := r.load.pipeline(through, commands...)
	request := fmt.Sprintf("the pipeline %s with the replies %q", describeCommands(commands), replies)
	served = true
	for i, reply := range replies {
		r.load.expectOutcome("MGET", reply)
		if failed(reply) {
			served = false
			continue
		}
		for at, value := range elements(reply) {
			r.saw(commands[i][1+at], value, request)
		}
	}
	return served
}

// sendBatch reads counters in an HTTP batch. It reports whether all reads were served.
func (r *orderReader) sendBatch(dice *rand.Rand, through string, counters []risingKey) (served bool) {
	l := r.load
	client, err := api.Options{HTTP: &http.Client{Transport: l.transport}, Timeout: 2 * l.opts.Timeout}.New(through)
	if err != nil {
		panic(err) // The names of nodes are valid addresses.
	}
	ops := make([]api.BatchOp, drawLength(dice))
	for i := range ops {
		ops[i] = api.BatchOp{Op: "get", Key: new(oneOf(dice, counters...).name)}
	}
	results, err := client.Batch(l.t.Context(), ops)
	if err != nil {
		l.event("HTTP batch through %s: %v", through, err)
		return false
	}
	var names, values []string
	for i, result := range results {
		switch result.Status {
		case http.StatusOK:
			values = append(values, *result.Value)
		case http.StatusNotFound:
			values = append(values, "nil")
		default:
			continue
		}
		names = append(names, *ops[i].Key)
	}
	request := fmt.Sprintf("the batch that reads %q with the values %q", names, values)
	l.event("%s, through %s", request, through)
	for i, name := range names {
		r.saw(name, values[i], request)
	}
	return len(names) == len(ops)
}

// saw checks the number in a reply against the earlier ones of its key.
func (r *orderReader) saw(key, reply, request string) {
	number := 0
	if reply != "nil" && reply != "-2" { // That is the expiry of a missing key.
		whole, err := strconv.Atoi(reply)
		if err != nil {
			r.load.t.Errorf("%s is %q in %s", key, reply, request)
		}
		number = whole % 1_000_000
	}
	if number < r.highest[key] {
		r.load.t.Errorf("%s has gone back from %d to %d in %s", key, r.highest[key], number, request)
	}
	r.highest[key] = number
}
