package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestPagesShowWholeTransactionsBesideSteadyWriters(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} { // With one replica, keys are released before the reply.
		opts := Options{Replicas: replicas, Transit: &Transit{Delay: time.Millisecond, Jitter: 4 * time.Millisecond}}
		txnRounds(t, fmt.Sprint(replicas, " replicas "), opts, func(t *testing.T, c *txnCluster) {
			load := newFolderLoad(c, c.tags(2), func(command, reply string) {
				if failed(reply) {
					t.Errorf("%s: %s", command, reply)
				}
			})
			clients := load.start(time.Millisecond)
			c.Pass(6 * time.Second)
			clients.stop()
			if load.failures.Load() > 0 || load.pages.Load() < 100 {
				t.Errorf("%d listings have failed and %d were complete, want none and at least 100", load.failures.Load(), load.pages.Load())
			}
		})
	}
}

// listAtomically returns one page, and how often it was built. between, which may be nil, is called before each build.
func (c *txnCluster) listAtomically(through string, req node.ListRequest, between func(build int)) (page node.Page, builds int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	page, err := c.Node(through).Atomic(func(ctx context.Context, req node.ListRequest, list node.PageSource) (node.Page, error) {
		builds++
		if between != nil {
			between(builds)
		}
		return list(ctx, req)
	})(ctx, req)
	must(c.t, err)
	return page, builds
}

func describePage(page *node.Page) string {
	var entries []string
	for _, e := range page.Entries {
		entries = append(entries, fmt.Sprintf("%s=%.8s", e.Key, e.Value))
	}
	return strings.Join(entries, " ")
}

var folderRequest = node.ListRequest{Prefix: []byte("f/"), Order: node.ByKey, Limit: 100, Values: true}

func TestQuietPageNeedsNoJournal(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.accept("n1", "MSET", "f/a", "1", "f/b", "1")
		c.awaitNoClaims()
		c.Pass(2 * time.Second)
		c.accept("n1", "MSET", "g/a", "1", "g/b", "1")
		for _, prefix := range []string{"f/", "g/"} {
			page, err := c.Node("n2").List(t.Context(), node.ListRequest{Prefix: []byte(prefix), Limit: 10})
			must(t, err)
			if want := prefix == "g/"; page.Active != want {
				t.Errorf("Active is %t for %s, want %t", page.Active, prefix, want)
			}
		}
	})
}

func TestPageIsBuiltOnceBesideTransactionsOnOtherKeys(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.accept("n1", "MSET", "g/a", "0", "g/b", "0")
		c.Pass(time.Second)
		page, builds := c.listAtomically("n2", folderRequest, func(int) {
			c.accept("n1", "SET", "f/a", "1")
			c.accept("n1", incrAll("g/a", "g/b")...)
		})
		if got := describePage(&page); got != "f/a=1" || builds != 1 {
			t.Errorf("the page is %q after %d builds, want f/a=1 after 1", got, builds)
		}
	})
}

func TestPageDoesNotWaitForAStalledJournalOfOtherKeys(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tags := c.tags(2)
		own := "f/" + tags[0]
		c.accept("n1", incrAll(own+"a", own+"b")...)
		c.accept("n1", incrAll(tags[1]+"a", tags[1]+"b")...)
		c.stall.Store(int64(3 * time.Second))
		stalled := c.start(func() string { return c.do("n1", incrAll(tags[1]+"a", tags[1]+"b")...) })
		c.Pass(50 * time.Millisecond)

		began := time.Now()
		_, builds := c.listAtomically("n2", folderRequest, func(int) { c.accept("n1", incrAll(own+"a", own+"b")...) })
		if took := time.Since(began); builds != 2 || took > time.Second {
			t.Errorf("the page took %d builds and %v, want 2 and less than the other journal's stall", builds, took)
		}
		<-stalled
	})
}

func TestPageIsBuiltAgainIfItsSnapshotMissesACommit(t *testing.T) {
	t.Parallel()
	faults := map[string]func(c *txnCluster, through string){
		"a new journal ": func(c *txnCluster, through string) {
			tag := c.tags(1)[0]
			c.accept(through, incrAll("f/"+tag+"a", "f/"+tag+"b")...)
		},
		"a takeover ": func(c *txnCluster, through string) {
			c.Kill(c.executor())
			c.accept(through, incrAll("f/a", "f/{x}b")...)
		},
	}
	for name, fault := range faults {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			c.accept("n1", incrAll("f/a", "f/{x}b")...)
			through := c.others(c.executor())[0]
			_, builds := c.listAtomically(through, folderRequest, func(build int) {
				switch build {
				case 1:
					c.accept(through, incrAll("f/a", "f/{x}b")...)
				case 2:
					fault(c, through)
				}
			})
			if builds != 3 {
				t.Errorf("the page was built %d times, want 3", builds)
			}
		})
	}
}

func TestPageIsBuiltAtMostThriceBesideJournalsThatWakeUpInTurn(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tags := append(c.tags(2), "")
		write := func(i int) { c.accept("n1", incrAll("f/a"+tags[i%len(tags)], "f/b"+tags[i%len(tags)])...) }
		for i := range tags {
			write(i)
		}
		c.Pass(5 * time.Second)
		_, builds := c.listAtomically("n2", folderRequest, func(build int) {
			if build > 1 {
				c.Pass(5 * time.Second)
			}
			write(build)
		})
		if builds != 3 {
			t.Errorf("the page was built %d times, want 3", builds)
		}
	})
}

func TestPageIsServedWhileJournalsOfOtherKeysHaveNoQuorum(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string][]byte{"head ": format.HeadKey(0), "registry ": format.RegistryKey} {
		txnRounds(t, name, Options{Nodes: five, Replicas: 1, Partitions: 64}, func(t *testing.T, c *txnCluster) {
			c.accept("n1", incrAll("g/a", "g/{x}b")...)
			victim := c.process("n1").Substrate.Replicas(lost)[0]
			through := c.others(victim)[0]
			var keys []string // They share a partition that the victim does not hold.
			partition := -1
			for i := 0; len(keys) < 200; i++ {
				key := []byte(fmt.Sprint("f/", i))
				if partition < 0 && c.process(through).Substrate.Replicas(key)[0] != victim {
					partition = kv.Partition(key, 64)
				}
				if kv.Partition(key, 64) == partition {
					keys = append(keys, string(key))
					c.accept(through, "SET", string(key), "1")
				}
			}
			c.Kill(victim)
			c.Await("the outage to be known", func() error {
				if c.process(through).Substrate.MajorityUp(lost) {
					return errors.New("it is not")
				}
				return nil
			})
			req := node.ListRequest{Prefix: []byte("f/"), Limit: 10, Cursor: namespace.FormatCursor(partition, nil)}
			page, _ := c.listAtomically(through, req, func(int) {
				for _, key := range keys[:10] {
					c.accept(through, "SET", key, "2")
				}
			})
			if len(page.Entries) != req.Limit || !page.Active {
				t.Errorf("the page has %d keys, and Active is %t, want %d and true", len(page.Entries), page.Active, req.Limit)
			}
		})
	}
}

func TestLongListingStartsItsSnapshotAfterThePageThatMeetsATransaction(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.accept("n1", "MSET", "f/a", "0", "f/b", "0", "f/c", "0")
		var pages []int // of each build
		build := func(ctx context.Context, req node.ListRequest, list node.PageSource) (node.Page, error) {
			c.accept("n1", incrAll("f/a", "f/b")...)
			pages = append(pages, 0)
			for {
				page, err := list(ctx, req)
				if err != nil {
					return page, err
				}
				pages[len(pages)-1]++
				if page.Complete {
					return page, nil
				}
				req.Cursor = page.Cursor
			}
		}
		_, err := c.Node("n2").Atomic(build)(t.Context(), node.ListRequest{Prefix: []byte("f/"), Order: node.ByKey, Limit: 1, AllNames: true})
		must(t, err)
		if want := []int{1, 3}; !slices.Equal(pages, want) {
			t.Errorf("the builds have listed %v pages, want %v", pages, want)
		}
	})
}

// Each value is large at the cut, and small when it is scanned. The executor can save only one, so each page ends after that.
func TestPagesAdvanceBesideTransactionsOnMoreThanTheyHold(t *testing.T) {
	t.Parallel()
	want := []string{"f/a", "f/b", "f/c", "f/d"}
	large := strings.Repeat("L", peer.MaxPage)
	for _, order := range []node.Order{node.ByPartition, node.ByKey, node.ByKeyDescending} {
		txnRounds(t, fmt.Sprint("order ", order, " "), Options{}, func(t *testing.T, c *txnCluster) {
			rewrite := func(build int) {
				value := large
				if build > 1 {
					value = "small"
				}
				command := []string{"MSET"}
				for _, key := range want {
					command = append(command, key, value)
				}
				c.accept("n1", command...)
				c.awaitNoClaims() // A claim keeps the old value.
			}
			req := folderRequest
			req.Order = order
			var got []string
			for page := (node.Page{}); !page.Complete; req.Cursor = page.Cursor {
				page, _ = c.listAtomically("n2", req, rewrite)
				if len(page.Entries) != 1 || string(page.Entries[0].Value) != large || page.Truncated == page.Complete {
					t.Fatalf("after %q, the page is %q, with Truncated %t and Complete %t", got, describePage(&page), page.Truncated, page.Complete)
				}
				got = append(got, string(page.Entries[0].Key))
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("the pages have %q, want %q", got, want)
			}
		})
	}
}

func TestPageIsFullAlthoughLaterKeysAreUndone(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		req := folderRequest
		req.Order = node.ByKeyDescending
		req.Limit = 2
		page, _ := c.listAtomically("n2", req, func(build int) {
			c.accept("n1", "MSET", fmt.Sprint("f/", build, "a"), "1", fmt.Sprint("f/", build, "b"), "1", fmt.Sprint("f/", build, "c"), "1")
		})
		if got, want := describePage(&page), "f/1c=1 f/1b=1"; got != want || page.Complete {
			t.Errorf("the page is %q, and Complete is %t, want %q and false", got, page.Complete, want)
		}
	})
}
