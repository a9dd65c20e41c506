package nodetest

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// jobLoad is the queue of a txnLoad with tags. Blocked consumers move its jobs to a list with the same home, and
// sometimes to one with another, so every job can be accounted for whatever replies are lost.
type jobLoad struct {
	*txnLoad
	lists [3]string // the queue first

	mu       sync.Mutex // guards what follows
	pushes   []string   // the replies, by job
	returned []string
}

func (l *txnLoad) startJobs() *jobLoad {
	j := &jobLoad{txnLoad: l, lists: [...]string{l.tags[0] + "jobs", l.tags[0] + "taken", l.tags[1] + "taken"}}
	for id := range 3 {
		dice := l.dice(txnClients + 1 + id)
		l.start(dice, func(context.Context) {
			if name := l.node(dice, ""); name != "" && id == 0 {
				j.produce(name, dice)
			} else if name != "" {
				j.consume(name, dice)
			}
		})
	}
	return j
}

func (j *jobLoad) produce(name string, dice *rand.Rand) {
	reply := j.c.do(name, "RPUSH", j.lists[0], pad(strconv.Itoa(len(j.pushes))))
	j.mu.Lock()
	j.pushes = append(j.pushes, reply)
	j.mu.Unlock()
	time.Sleep(within(dice, 100*time.Millisecond))
}

func (j *jobLoad) consume(name string, dice *rand.Rand) {
	reply := j.c.do(name, "BLMOVE", j.lists[0], j.lists[1+dice.IntN(5)/4], "LEFT", "RIGHT", "0.3")
	j.mu.Lock()
	defer j.mu.Unlock()
	if isNumber(reply) {
		j.returned = append(j.returned, reply)
	} else if reply != "nil" && !j.c.refused(reply) && !outcomeUnknown(reply) {
		j.c.t.Errorf("BLMOVE: %s", reply)
	}
}

// verify checks that each job was stored once and in order, and returned at most once. It deletes the lists. The
// load must have stopped.
func (j *jobLoad) verify() {
	t, through := j.c.t, j.c.Live()[0]
	t.Helper()
	stored, taken := map[int]int{}, map[string]bool{}
	for i, list := range j.lists {
		var acknowledged []int
		for _, element := range elements(j.c.do(through, "LRANGE", list, "0", "-1")) {
			job, err := strconv.Atoi(element)
			if err != nil || job >= len(j.pushes) {
				t.Fatalf("%s holds %q", list, element)
			}
			stored[job], taken[element] = stored[job]+1, i > 0
			if !failed(j.pushes[job]) {
				acknowledged = append(acknowledged, job)
			}
		}
		if !slices.IsSorted(acknowledged) {
			t.Errorf("%s is out of order: %v", list, acknowledged)
		}
		j.c.accept(through, "DEL", list)
	}
	for job, reply := range j.pushes {
		if n := stored[job]; n > 1 || n == 0 && !failed(reply) || n == 1 && j.c.refused(reply) {
			t.Errorf("job %d is stored %d times, after the reply %s", job, n, reply)
		}
	}
	for _, job := range j.returned {
		if !taken[job] {
			t.Errorf("job %s was returned twice, or was not moved", job)
		}
		taken[job] = false
	}
}
