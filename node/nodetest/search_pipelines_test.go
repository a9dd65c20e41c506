package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// flagWrite is a command that changes a key once, so that other clients can see whether it has taken effect.
type flagWrite struct {
	// command and read leave out the key, which is their second argument.
	command, read []string
	reply         string
	// before and after are the replies to read.
	before, after string
}

func createsString(reply string, command ...string) flagWrite {
	return flagWrite{command: command, read: []string{"GET"}, reply: reply, before: "nil", after: "1"}
}

var (
	setFlag      = createsString("OK", "SET", "1")
	expiringFlag = createsString("OK", "SET", "1", "EX", "86400")
	incrFlag     = createsString("1", "INCR")
	hashFlag     = flagWrite{command: []string{"HSET", "f", "1"}, read: []string{"HGET", "f"}, reply: "1", before: "nil", after: "1"}
	deleteFlag   = flagWrite{command: []string{"DEL"}, read: []string{"GET"}, reply: "1", before: "1", after: "nil"}
	// mixedFlags never share a batch.
	mixedFlags = []flagWrite{createsString("1", "APPEND", "1"), setFlag, createsString("1", "INCRBY", "1"), createsString("1", "SETNX", "1")}
)

// onEach returns a command for each key, which becomes its second argument.
func onEach(keys []string, command ...string) (commands [][]string) {
	for _, key := range keys {
		commands = append(commands, slices.Insert(slices.Clone(command), 1, key))
	}
	return commands
}

// pipelineLoad changes new keys with commands that must take effect in order, while other clients read those keys.
type pipelineLoad struct {
	*search
	clients *clients
	counter string
	// kinds has the writes that make up runs.
	kinds []flagWrite

	mu sync.Mutex // It guards the fields below.
	// counts has the replies to the increments of counter.
	counts []string
	runs   []*flagRun
}

// flagRun is the writes of one pipeline.
type flagRun struct {
	keys []string
	// kind describes the states of all keys.
	kind flagWrite
	// atomic is set if one command writes all keys.
	atomic bool
	// replies has the reply to the write of each key.
	replies []string
}

func (s *search) startPipelines() workload {
	l := &pipelineLoad{search: s, clients: s.newClients(nil, 2*s.plan.pace)}
	l.counter = oneOf(s.operator.dice, "", "", s.hashTags[0]) + "pipelines"
	l.kinds = []flagWrite{setFlag, incrFlag, hashFlag, deleteFlag}
	if !s.plan.runs("eviction") {
		l.kinds = append(l.kinds, expiringFlag)
	}
	for id := range 2 {
		l.clients.repeat(id, func(dice *rand.Rand, through string) {
			oneOf(dice, l.sendMixed, l.sendMixed, l.sendOneKind, l.sendOneKind, l.sendOneKind, l.sendMSET)(dice, through)
		})
	}
	return workload{clients: l.clients, verify: l.verify, verifyRemains: l.verifyRemains}
}

// newKeys returns unused keys, which sometimes have different homes.
func (l *pipelineLoad) newKeys(dice *rand.Rand, count int) (keys []string) {
	tags := []string{""}
	if dice.IntN(4) == 0 {
		tags = append(tags, l.hashTags...)
	}
	for range count {
		keys = append(keys, fmt.Sprint(oneOf(dice, tags...), l.counter, "/", dice.Uint64()))
	}
	return keys
}

// sendMixed increments the shared counter, and then reads and writes each key with another command.
func (l *pipelineLoad) sendMixed(dice *rand.Rand, through string) {
	run := &flagRun{keys: l.newKeys(dice, len(mixedFlags)), kind: setFlag}
	commands := [][]string{{"INCR", l.counter}}
	for i, flag := range mixedFlags {
		commands = slices.Concat(commands, onEach(run.keys[i:i+1], flag.read...), onEach(run.keys[i:i+1], flag.command...))
	}
	replies, views := l.sendObserved(dice, through, run, commands)
	for i, flag := range mixedFlags {
		l.expectReply(commands[1+2*i], replies[1+2*i], flag.before)
		l.expectReply(commands[2+2*i], replies[2+2*i], flag.reply)
		run.replies = append(run.replies, replies[2+2*i])
	}
	l.finish(run, views)

	l.expectOutcome("INCR", replies[0])
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts = append(l.counts, replies[0])
}

// sendOneKind sends a short or long run of one command.
func (l *pipelineLoad) sendOneKind(dice *rand.Rand, through string) {
	run := &flagRun{keys: l.newKeys(dice, drawLength(dice)), kind: oneOf(dice, l.kinds...)}
	if run.kind.before != "nil" {
		replies := l.pipeline(through, onEach(run.keys, "SET", run.kind.before)...)
		if slices.ContainsFunc(replies, failed) {
			return
		}
	}
	commands := onEach(run.keys, run.kind.command...)
	replies, views := l.sendObserved(dice, through, run, commands)
	for i, reply := range replies {
		l.expectReply(commands[i], reply, run.kind.reply)
	}
	run.replies = replies
	l.finish(run, views)
}

func (l *pipelineLoad) sendMSET(dice *rand.Rand, through string) {
	run := &flagRun{keys: l.newKeys(dice, drawLength(dice)), kind: setFlag, atomic: true}
	command := msetAll(run.keys, run.kind.after)
	replies, views := l.sendObserved(dice, through, run, [][]string{command})
	l.expectReply(command, replies[0], "OK")
	run.replies = slices.Repeat(replies, len(run.keys))
	l.finish(run, views)
}

// expectReply allows the errors that faults explain.
func (l *pipelineLoad) expectReply(command []string, reply, want string) {
	l.expectOutcome(fmt.Sprint(command), reply)
	if !failed(reply) && reply != want {
		l.t.Errorf("%q got %s, want %s", command, reply, want)
	}
}

// flagView is the state of each key of a run, as one client has read them from the last to the first.
type flagView struct {
	states []string
	// atomic is set if one command has read all keys.
	atomic bool
}

// sendObserved sends a pipeline. Meanwhile other clients read the keys of its run.
func (l *pipelineLoad) sendObserved(dice *rand.Rand, through string, run *flagRun, commands [][]string) (replies []string, _ []flagView) {
	const observers, viewsEach = 2, 3
	hop := l.opts.Transit.Delay + l.opts.Transit.Jitter
	views := make([]flagView, observers*viewsEach)
	var clients sync.WaitGroup
	for own := range slices.Chunk(views, viewsEach) {
		observersDice := rand.New(rand.NewPCG(dice.Uint64(), 0))
		clients.Go(func() {
			time.Sleep(within(observersDice, oneOf(observersDice, hop, 4*hop, 20*hop)))
			for i := range own {
				own[i] = l.observe(observersDice, run)
				if slices.ContainsFunc(own[i].states, failed) {
					return
				}
			}
		})
	}
	time.Sleep(within(dice, hop)) // Some reads are already in flight.
	replies = l.pipeline(through, commands...)
	clients.Wait()
	return replies, views
}

// observe reads the keys of a run atomically, in a pipeline, or one by one. The view is empty if no node is running.
func (l *pipelineLoad) observe(dice *rand.Rand, run *flagRun) (view flagView) {
	through := l.clients.node(dice, "")
	if through == "" {
		return view
	}
	conn := l.dial(through)
	defer conn.close()
	reads := onEach(run.keys, run.kind.read...)
	slices.Reverse(reads)
	switch way := dice.IntN(4); {
	case way == 0 && run.kind.read[0] == "GET":
		reply := conn.pipeline(onKeys("MGET", run.keys))[0]
		if failed(reply) {
			return flagView{states: slices.Repeat([]string{reply}, len(reads))}
		}
		return flagView{states: elements(reply), atomic: true}
	case way == 1 && len(reads) <= len(mixedFlags):
		for _, read := range reads {
			view.states = append(view.states, conn.pipeline(read)...)
		}
	default:
		view.states = conn.pipeline(reads...)
	}
	slices.Reverse(view.states)
	return view
}

// finish checks what other clients have seen of a run that has its replies, and keeps it for the last reads.
func (l *pipelineLoad) finish(run *flagRun, views []flagView) {
	for _, view := range views {
		l.checkView(run, view)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs = append(l.runs, run)
}

// checkView fails the test if a client has seen a write but not an earlier one that has succeeded, or part of an MSET.
func (l *pipelineLoad) checkView(run *flagRun, view flagView) {
	for i, state := range view.states {
		if state != run.kind.before {
			l.expectReply(run.kind.read, state, run.kind.after)
			continue
		}
		implying := view.states[i:]
		if run.atomic && view.atomic {
			implying = view.states
		}
		if (run.atomic || !failed(run.replies[i])) && slices.Contains(implying, run.kind.after) {
			l.t.Errorf("the writes of %q got %q (one command: %t), and another client saw %+v", run.keys, run.replies, run.atomic, view)
			return
		}
	}
}

// readLast returns the states of a run's keys after the faults.
func (l *pipelineLoad) readLast(run *flagRun) (states []string) {
	for _, read := range onEach(run.keys, run.kind.read...) {
		states = append(states, l.mustAnswer(read...))
	}
	return states
}

func (l *pipelineLoad) verify() {
	for _, run := range l.runs {
		states := l.readLast(run)
		l.checkView(run, flagView{states: states, atomic: true})
		for i, reply := range run.replies {
			if explained := states[i] == run.kind.after && !l.refused(reply) || states[i] == run.kind.before && failed(reply); !explained {
				l.t.Errorf("%s is %s after the reply %s", run.keys[i], states[i], reply)
			}
		}
	}
	possible := slices.DeleteFunc(slices.Clone(l.counts), l.refused)
	certain := slices.DeleteFunc(slices.Sorted(slices.Values(l.counts)), failed)
	total, _ := strconv.Atoi(l.mustAnswer("GET", l.counter)) // A missing counter is 0.
	if total < len(certain) || total > len(possible) || len(slices.Compact(certain)) != len(certain) {
		l.t.Errorf("%s is %d after the replies %q", l.counter, total, l.counts)
	}
}

func (l *pipelineLoad) verifyRemains() {
	for _, run := range l.runs {
		for i, state := range l.readLast(run) {
			reply := run.replies[i]
			if explained := state == "nil" || state == run.kind.before || state == run.kind.after && !l.refused(reply); !explained {
				l.t.Errorf("%s is %s after the reply %s", run.keys[i], state, reply)
			}
		}
	}
}
