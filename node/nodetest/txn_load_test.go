package nodetest

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	txnClients = 6
	// sessionsPerGroup keeps histories short, because each unknown outcome doubles the checker's work.
	sessionsPerGroup = 30
	// The bank's accounts last for a whole test, and only transfers change them.
	bankAccounts = 4
)

// txnLoad runs transactions and plain commands on shared keys through all nodes, and records their history.
type txnLoad struct {
	*clients
	c    *txnCluster
	tags []string // nil unless its keys have several homes
	jobs *jobLoad // the same, and nil once it is verified
	// groupSessions is how many sessions use one group of keys.
	groupSessions int
	// skew bounds the error of the nodes' clocks, which decide when a key expires.
	skew time.Duration
	// evicts says that keys with a TTL may vanish at any time, so the load sets none.
	evicts bool

	mu       sync.Mutex // guards what follows
	now      int64      // a logical clock
	sessions int
	groups   map[string][]porcupine.Operation
	// Of transactions on several keys:
	committed int
	uncertain map[string][]string // the replies, by node
}

// startLoad takes the hash tags, if any, to spread the keys over.
func (c *txnCluster) startLoad(tags ...string) *txnLoad {
	c.longEvery.Store(3)
	l := c.newLoad(50*time.Millisecond, tags)
	l.run()
	return l
}

func (c *txnCluster) newLoad(every time.Duration, tags []string) *txnLoad {
	return &txnLoad{
		clients: c.newClients(nil, every), c: c, tags: tags, groupSessions: sessionsPerGroup,
		groups: map[string][]porcupine.Operation{}, uncertain: map[string][]string{},
	}
}

// run starts the clients.
func (l *txnLoad) run() {
	for id := range txnClients {
		dice := l.dice(id)
		l.start(dice, func(context.Context) { l.session(dice, id) })
	}
	if l.tags != nil {
		l.jobs = l.startJobs()
	}
}

func (l *txnLoad) tick() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now++
	return l.now
}

// txnSession is one connection's use of a group.
type txnSession struct {
	*txnLoad
	conn   *redisConn
	random *rand.Rand
	client int
	group  string
}

func (l *txnLoad) session(dice *rand.Rand, client int) {
	const beat = 100 * time.Millisecond // clients start on it together, so that their commands race
	time.Sleep(time.Until(time.Now().Truncate(beat).Add(beat)) + within(dice, 8*time.Millisecond))
	name := l.node(dice, "")
	if name == "" {
		return
	}
	l.mu.Lock()
	l.sessions++
	group := fmt.Sprintf("g%d-%d", l.number, l.sessions/l.groupSessions)
	l.mu.Unlock()
	s := &txnSession{l, l.c.dial(name), dice, client, group}
	defer s.conn.close()
	one, other := s.pair("abc")
	list, second := s.pair("de")
	if l.tags != nil && dice.IntN(2) == 0 { // these have one home, and take their keys back to it
		one, list = s.key([]string{"a", "b"}[client%2]), s.key([]string{"d", "e"}[client%2])
		s.atomically(s.onList(list), s.onInteger(one))
		s.atomically(s.onInteger(one), s.push(list))
	}
	switch dice.IntN(18) {
	case 0:
		s.atomically([]string{"INCRBY", one, "-3"}, []string{"INCRBY", other, "3"})
	case 1:
		s.watchedTransfer(one, other)
	case 2, 3:
		s.atomically(s.push(list), s.push(second), s.onInteger(one))
	case 4:
		s.atomically(s.readAll()...)
	case 5:
		s.atomically(s.onList(list), []string{"GET", other}, s.expire([]string{one, list}[dice.IntN(2)]))
	case 6:
		s.plain(s.onInteger(one))
	case 7:
		s.plain(s.onList(list))
	case 8:
		s.plain(s.onInteger(one), s.onInteger(one), s.onInteger(one), s.onInteger(one))
	case 9:
		s.plain(s.push(list), s.onList(list), s.push(list), s.onList(list))
	case 10, 11:
		s.pipelined([][]string{s.push(list), s.onInteger(one)}, [][]string{{"GET", one}, {"LRANGE", list, "0", "-1"}},
			[][]string{s.onInteger(other), s.onList(second)})
	case 12, 13, 14:
		s.plain(s.onSeveral(one, other, list))
	case 15:
		s.plain(s.onSeveral(one, other, list), s.onSeveral(other, one, second), s.onInteger(one))
	default:
		s.bank()
	}
}

// pair returns two different keys of the group.
func (s *txnSession) pair(letters string) (string, string) {
	order := s.random.Perm(len(letters))
	return s.key(letters[order[0]:][:1]), s.key(letters[order[1]:][:1])
}

// key returns a key of the group. With tags, a and d share one, b and e share another, and c has none.
func (s *txnSession) key(letter string) string {
	if at := strings.Index("abde", letter); s.tags != nil && at >= 0 {
		return s.tags[at%2] + s.group + letter
	}
	return s.group + letter
}

func (s *txnSession) push(key string) []string {
	return []string{"RPUSH", key, pad(fmt.Sprint(s.tick())), pad(fmt.Sprint(s.tick()))}
}

func (s *txnSession) expire(key string) []string {
	if s.evicts {
		return []string{"DEL", key}
	}
	return []string{"PEXPIREAT", key, fmt.Sprint(time.Now().Add(within(s.random, 300*time.Millisecond)).UnixMilli())}
}

func (s *txnSession) onInteger(key string) []string {
	return [][]string{{"GET", key}, {"GET", key}, {"SET", key, fmt.Sprint(1000 * s.tick())}, {"INCRBY", key, "1"}, {"INCRBY", key, "1"}, {"DEL", key}}[s.random.IntN(6)]
}

// onSeveral returns a plain command on two integers, and perhaps on a list.
func (s *txnSession) onSeveral(one, other, list string) []string {
	set := []string{"MSET", one, fmt.Sprint(1000 * s.tick()), other, fmt.Sprint(1000 * s.tick())}
	get := []string{"MGET", one, other}
	return oneOf(s.random, set, set, get, get,
		[]string{oneOf(s.random, "EXISTS", "TOUCH"), one, other, list},
		[]string{oneOf(s.random, "DEL", "UNLINK"), one, other, list})
}

func (s *txnSession) onList(key string) []string {
	switch n := s.random.IntN(8); {
	case n == 0:
		return []string{"DEL", key}
	case n < 4:
		return s.push(key)
	}
	return []string{"LRANGE", key, "0", "-1"}
}

func (s *txnSession) readAll() [][]string {
	return [][]string{{"GET", s.key("a")}, {"GET", s.key("b")}, {"GET", s.key("c")}, {"LRANGE", s.key("d"), "0", "-1"}, {"LRANGE", s.key("e"), "0", "-1"}}
}

// transact runs commands on several keys with MULTI or Lua.
func (s *txnSession) transact(lua bool, commands ...[]string) (reply string) {
	if lua {
		reply = s.conn.script(commands...)
	} else {
		reply = s.conn.multi(commands...)
	}
	s.note(reply)
	return reply
}

// note counts the outcome of a transaction.
func (s *txnSession) note(reply string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name := s.conn.p.life.name; hasCode(reply, "UNCERTAIN") {
		s.uncertain[name] = append(s.uncertain[name], reply)
	} else if reply[0] == '[' {
		s.committed++
	}
}

func (s *txnSession) atomically(commands ...[]string) string {
	in, call := txnInput{commands: commands, from: time.Now().UnixMilli()}, s.tick()
	reply := s.transact(s.random.IntN(2) == 0, commands...)
	s.record(in, call, reply)
	return reply
}

// plain sends commands as a pipeline.
func (s *txnSession) plain(commands ...[]string) []string {
	from, call, after := time.Now().UnixMilli(), s.tick(), int64(0)
	perKeyBefore := s.conn.p.layer.Stats().PerKey
	replies := s.conn.pipeline(commands...)
	ranPerKey := s.conn.p.layer.Stats().PerKey > perKeyBefore
	for i, reply := range replies {
		in := txnInput{commands: commands[i : i+1], bare: true, from: from, id: s.tick(), after: after}
		if parts := splitDeletion(commands[i]); ranPerKey && len(parts) > 1 {
			s.recordPerKey(in, call, parts, reply)
			after = 0
			continue
		}
		s.record(in, call, reply)
		if !failed(reply) {
			after = in.id
		}
	}
	return replies
}

// recordPerKey records the parts of a deletion that its node may have run per key, because its journal was down or
// the stores were full.
func (s *txnSession) recordPerKey(in txnInput, call int64, parts [][]string, reply string) {
	in.after = 0
	for _, part := range parts {
		in.commands = [][]string{part}
		switch {
		case failed(reply), reply == "0":
			s.record(in, call, reply)
		case reply == strconv.Itoa(len(parts)):
			s.record(in, call, "1")
		default:
			s.record(in, call, replyEither)
		}
	}
}

// splitDeletion returns one command for each key of a DEL or UNLINK. It returns nil for any other command, because
// those must be atomic.
func splitDeletion(command []string) (parts [][]string) {
	if name := command[0]; name == "DEL" || name == "UNLINK" {
		for _, key := range command[1:] {
			parts = append(parts, []string{name, key})
		}
	}
	return parts
}

func changedSomeKeys(reply string) bool {
	return hasCode(reply, "UNCERTAIN") && strings.Contains(reply, "only some of its keys")
}

// pipelined sends transactions on several keys at once, so that they travel as a sequence.
func (s *txnSession) pipelined(transactions ...[][]string) {
	var commands [][]string
	for _, transaction := range transactions {
		commands = slices.Concat(commands, [][]string{{"MULTI"}}, transaction, [][]string{{"EXEC"}})
	}
	from, call, after := time.Now().UnixMilli(), s.tick(), int64(0)
	replies := s.conn.pipeline(commands...)
	for _, transaction := range transactions {
		reply := replies[len(transaction)+1]
		replies = replies[len(transaction)+2:]
		s.note(reply)
		in := txnInput{commands: transaction, from: from, id: s.tick(), after: after}
		s.record(in, call, reply)
		if !failed(reply) {
			after = in.id
		}
	}
}

// moveOne returns the commands that move one unit between accounts whose balances were read.
func moveOne(from, to string, balances []string) [][]string {
	a, _ := strconv.Atoi(balances[0])
	b, _ := strconv.Atoi(balances[1])
	return [][]string{{"SET", from, strconv.Itoa(a - 1)}, {"SET", to, strconv.Itoa(b + 1)}}
}

func (s *txnSession) watchedTransfer(from, to string) {
	if failed(s.conn.pipeline([]string{"WATCH", from, to})[0]) {
		return
	}
	balances := append(s.plain([]string{"GET", from}), s.plain([]string{"GET", to})...)
	if slices.ContainsFunc(balances, failed) {
		return
	}
	writes := moveOne(from, to, balances)
	in := txnInput{commands: append([][]string{{"EXPECT", from, balances[0]}, {"EXPECT", to, balances[1]}}, writes...), from: time.Now().UnixMilli()}
	call := s.tick()
	if reply := s.transact(false, writes...); reply != "nil" {
		s.record(in, call, reply)
	}
}

func (l *txnLoad) account(i int) string {
	if l.tags != nil {
		return fmt.Sprint(l.tags[i%2], "account", i)
	}
	return fmt.Sprint("account", i)
}

func (s *txnSession) bank() {
	order := s.random.Perm(bankAccounts)
	switch from, to := s.account(order[0]), s.account(order[1]); s.random.IntN(3) {
	case 0:
		s.transact(true, []string{"INCRBY", from, "-7"}, []string{"INCRBY", to, "7"})
	case 1:
		if replies := s.conn.pipeline([]string{"WATCH", from, to}, []string{"GET", from}, []string{"GET", to}); !slices.ContainsFunc(replies, failed) {
			s.transact(false, moveOne(from, to, replies[1:])...)
		}
	default:
		s.audit()
	}
}

// audit checks that the balances add up to zero, and returns the reply.
func (s *txnSession) audit() string {
	var reads [][]string
	for i := range bankAccounts {
		reads = append(reads, []string{"GET", s.account(i)})
	}
	reply, total := s.transact(s.random.IntN(2) == 0, reads...), 0
	for _, balance := range elements(reply) {
		n, _ := strconv.Atoi(balance)
		total += n
	}
	if !failed(reply) && total != 0 {
		s.c.t.Errorf("the balances %s do not add up to 0", reply)
	}
	return reply
}

func (s *txnSession) record(in txnInput, call int64, reply string) {
	in.client = s.client
	in.from -= s.skew.Milliseconds()
	in.to = time.Now().Add(s.skew).UnixMilli()
	op := porcupine.Operation{ClientId: s.client, Call: call, Return: s.tick(), Output: reply, Metadata: s.conn.p.life.name}
	writes := slices.ContainsFunc(in.commands, func(args []string) bool {
		return !slices.Contains([]string{"GET", "LRANGE", "MGET", "EXISTS", "TOUCH"}, args[0])
	})
	switch {
	case s.c.refused(reply), outcomeUnknown(reply) && !writes:
		return
	case outcomeUnknown(reply):
		op.Output, op.Return, in.to, in.after = replyLost, math.MaxInt64, math.MaxInt64, 0
	case failed(reply):
		s.c.t.Errorf("%.20q: %s", in.commands, reply)
	}
	op.Input = in
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups[s.group] = append(s.groups[s.group], op)
}

// awaitCommits waits for n more transactions to succeed.
func (l *txnLoad) awaitCommits(n int) {
	l.c.t.Helper()
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.committed
	}
	before := count()
	l.c.Await("transactions to succeed", func() error {
		if got := count() - before; got < n {
			return fmt.Errorf("only %d of %d did", got, n)
		}
		return nil
	})
}

// deleteLists adds the state of each group to its history, and deletes its lists.
func (l *txnLoad) deleteLists() {
	l.c.t.Helper()
	if l.jobs != nil {
		l.jobs.verify()
		l.jobs = nil
	}
	s := &txnSession{txnLoad: l, conn: l.c.dial(l.c.Live()[0]), random: l.dice(txnClients), client: txnClients}
	defer s.conn.close()
	l.mu.Lock()
	groups := slices.Sorted(maps.Keys(l.groups))
	l.mu.Unlock()
	replies := []string{s.audit()}
	for _, s.group = range groups {
		replies = append(replies, s.atomically(append(s.readAll(), []string{"DEL", s.key("d")}, []string{"DEL", s.key("e")})...))
	}
	if i := slices.IndexFunc(replies, failed); i >= 0 {
		l.c.t.Fatalf("a transaction failed after the faults: %s", replies[i])
	}
}

// finish stops the load. It checks that all claims are released, and that nothing remains of the lists
// once they are deleted.
func (l *txnLoad) finish() {
	l.c.t.Helper()
	l.stop()
	if l.jobs != nil && len(l.jobs.returned) == 0 {
		l.c.t.Errorf("none of %d jobs was returned", len(l.jobs.pushes))
	}
	l.c.awaitNoClaims()
	l.deleteLists()
	l.c.awaitNoPages()
}

// check reports the first history that is not strictly serializable. It must run outside the bubble.
func (l *txnLoad) check(t *testing.T) {
	t.Helper()
	if l == nil {
		return
	}
	for _, group := range slices.Sorted(maps.Keys(l.groups)) {
		reportHistory(t, group, checkSerializable(l.groups[group]))
	}
}
