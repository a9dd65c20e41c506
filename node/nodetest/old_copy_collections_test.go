package nodetest

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/health"
)

// unevenSnapshots is a stopped cluster of three. The stores of n1 and n2 are old copies of the same age, so neither
// knows that of the other. Only n3 has the last state of some large lists.
type unevenSnapshots struct {
	*operator
	lists []string
	// want has the reply to LRANGE for each list, as of the newest snapshot.
	want map[string]string
}

func withUnevenSnapshots(t *testing.T, test func(*unevenSnapshots)) {
	t.Helper()
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := prepareOperator(t, Options{Partitions: 16, Grace: 2 * time.Second, RepairEvery: time.Hour})
		o.c.opts.forgetAfter = time.Hour
		o.found(3)
		u := &unevenSnapshots{operator: o, want: map[string]string{}}
		for i := range 6 {
			u.lists = append(u.lists, fmt.Sprintf("{%d}list", i))
		}
		o.write("before", 32)
		o.pass(witnessDelay)
		u.push("old", 60)
		snapshots := []*memorykv.Store{o.c.copyStore("n1"), o.c.copyStore("n2")}

		u.push("new", 90)
		for _, list := range u.lists {
			o.c.expect("OK", "n1", "LTRIM", list, "35", "-1")
		}
		o.c.expect("1", "n1", "DEL", u.lists[0])
		o.pass(time.Minute) // The pages are written back, and the tombstones are purged.
		for _, list := range u.lists {
			u.want[list] = o.c.do("n1", "LRANGE", list, "0", "-1")
		}
		snapshots = append(snapshots, o.c.copyStore("n3"))
		for i, name := range three {
			o.restore(name, snapshots[i])
		}
		for _, name := range []string{"n1", "n2"} { // The old copies answer each other first.
			o.c.net.Transit("n3", name, Transit{Delay: 20 * time.Millisecond})
		}
		test(u)
	})
}

// push extends each list to a length. Its last element is always the same.
func (u *unevenSnapshots) push(prefix string, length int) {
	for _, list := range u.lists {
		before, err := strconv.Atoi(u.c.do("n1", "LLEN", list))
		must(u.t, err)
		command := []string{"RPUSH", list}
		for i := before; i < length-1; i++ {
			command = append(command, pad(fmt.Sprint(prefix, i)))
		}
		u.c.expect(strconv.Itoa(length), "n1", append(command, "last")...)
	}
}

// keepWriting sends writes that leave the lists' contents as they are through n1 and n2, until stop is called.
func (u *unevenSnapshots) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(u.t.Context())
	var clients sync.WaitGroup
	for i, list := range u.lists {
		clients.Go(func() {
			for ctx.Err() == nil {
				u.c.do(three[i%2], "LSET", list, "-1", "last")
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

func (u *unevenSnapshots) expectNewestLists() {
	u.t.Helper()
	u.expectAllKeysOn(3)
	for _, list := range u.lists {
		u.c.expect(u.want[list], "n1", "LRANGE", list, "0", "-1")
	}
	for _, name := range three { // The executors' caches could hide damaged pages.
		u.kill(name, false)
	}
	u.startExited()
	u.pass(witnessDelay)
	u.expectAllKeysOn(3)
	for _, list := range u.lists {
		u.c.expect(u.want[list], "n2", "LRANGE", list, "0", "-1")
	}
}

func TestRestoreKeepsLargeListsIfTheNewestSnapshotStartsFirst(t *testing.T) {
	withUnevenSnapshots(t, func(u *unevenSnapshots) {
		u.start("n3")
		u.pass(2 * time.Second)
		u.startExited()
		stop := u.keepWriting()
		u.pass(20 * time.Second)
		stop()
		u.expectNewestLists()
	})
}

func TestRestoreKeepsLargeListsIfTheNewestSnapshotStartsSlowly(t *testing.T) {
	withUnevenSnapshots(t, func(u *unevenSnapshots) {
		u.start("n1")
		u.start("n2")
		stop := u.keepWriting()
		u.pass(3 * time.Second)
		u.start("n3")
		u.pass(20 * time.Second)
		stop()
		u.expectNewestLists()
	})
}

// loseNewestWhileOthersResume kills n3 once n1 and n2 have decided to continue on their old copies.
func (u *unevenSnapshots) loseNewestWhileOthersResume() {
	u.start("n3")
	u.pass(2 * time.Second)
	u.startExited()
	u.pass(3 * time.Second)
	for _, name := range []string{"n1", "n2"} {
		u.c.Await(name+" to resume", u.c.life(name).ended)
	}
	u.kill("n3", false)
	u.pass(20 * time.Second)
}

func TestResumedCopiesWaitForTheNewestSnapshot(t *testing.T) {
	withUnevenSnapshots(t, func(u *unevenSnapshots) {
		u.loseNewestWhileOthersResume()
		u.kill("n1", false)
		u.start("n1")
		stop := u.keepWriting()
		u.pass(20 * time.Second)
		stop()
		wantHeadline(u.t, u.c.Cluster, "n1", health.Down, "Start n3", "recover --force")
		u.start("n3")
		u.pass(witnessDelay)
		u.expectNewestLists()
	})
}

func TestResumedCopiesContinueByForceWithoutTheNewestSnapshot(t *testing.T) {
	withUnevenSnapshots(t, func(u *unevenSnapshots) {
		u.loseNewestWhileOthersResume()
		if err := u.run("n1", []string{"recover"}); err == nil {
			u.t.Fatal("recover has continued without n3")
		}
		must(u.t, u.run("n1", []string{"recover", "--force"}))
		for _, list := range u.lists {
			u.c.expect("60", "n2", "LLEN", list)
		}
	})
}

func TestRecoverNamesAStoreThatCannotHoldTheNewerData(t *testing.T) {
	withUnevenSnapshots(t, func(u *unevenSnapshots) {
		u.loseNewestWhileOthersResume()
		u.c.FailStore("n1", kv.ErrFull)
		u.start("n3")
		u.pass(10 * time.Second)
		if err := u.run("n3", []string{"recover"}); !strings.Contains(fmt.Sprint(err), "give n1 more space") {
			u.t.Fatalf("recover ends with %v", err)
		}
		u.c.FailStore("n1", nil)
		u.pass(witnessDelay)
		u.expectNewestLists()
	})
}
