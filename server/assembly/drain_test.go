package assembly

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// fakeDrainable is a node whose answers a test decides.
type fakeDrainable struct {
	leave  func() error
	left   chan struct{}
	status node.Status
	needed time.Time // until then
}

func (f *fakeDrainable) RequestExit(context.Context) error {
	if time.Now().Before(f.needed) {
		return errors.New("waiting for n2")
	}
	return nil
}

func (f *fakeDrainable) Leave(context.Context, node.ChangeOptions) error { return f.leave() }
func (f *fakeDrainable) Left() <-chan struct{}                           { return f.left }
func (f *fakeDrainable) Status(context.Context) (node.Status, error)     { return f.status, nil }
func (f *fakeDrainable) Stats() kv.Stats                                 { return kv.Stats{Keys: 7, Bytes: 70} }

// members returns the status of a cluster whose members have the given states.
func members(states ...string) node.Status {
	var s node.Status
	for _, state := range states {
		s.Members = append(s.Members, node.MemberState{Status: state, Partitions: 1})
	}
	s.Members = append(s.Members, node.MemberState{Status: "joining"}, node.MemberState{Status: "joining"})
	return s
}

func TestDrainContinuesWhileItCanHelp(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		leave  func(f *fakeDrainable) error
		status node.Status
		took   time.Duration
		log    []string
	}{
		"handed over": {
			func() func(f *fakeDrainable) error {
				var begun sync.Once
				return func(f *fakeDrainable) error {
					begun.Do(func() { time.AfterFunc(3*time.Second, func() { close(f.left) }) })
					return nil
				}
			}(), members("alive", "leaving", "down"), 3 * time.Second, []string{"drained and left"},
		},
		"too slow": {
			func(f *fakeDrainable) error {
				f.status.Change = &health.Change{To: 2, WaitingFor: []string{"n2"}, BytesToMove: 70, BytesMoved: 20}
				return nil
			}, members("alive", "leaving"), drainTimeout,
			[]string{"before draining finished", "keys_held=7", "bytes_to_move=70", "bytes_moved=20", `["n2"]`, "draining timed out"},
		},
		"busy for a while": {
			func() func(f *fakeDrainable) error {
				tries := 0
				return func(f *fakeDrainable) error {
					tries++
					if tries < 5 {
						return node.ErrBusy
					}
					close(f.left)
					return nil
				}
			}(), members("alive", "alive"), 4 * drainPoll, []string{"waiting for the current rebalance", "drained and left"},
		},
		"the only member": {
			func(*fakeDrainable) error { return node.ErrLastMember },
			members("alive"), 0, []string{"the last member", "keys=7"},
		},
		"the only member, and others join": {
			func(f *fakeDrainable) error {
				if f.needed.IsZero() {
					f.needed = time.Now().Add(time.Minute)
				}
				return node.ErrLastMember
			}, members("alive"), time.Minute, []string{"shutdown delayed", "waiting for n2"},
		},
		"the others leave first": {
			func(f *fakeDrainable) error {
				if len(f.status.Members) == 3 {
					return node.ErrLastMember
				}
				f.status = members("leaving")
				return nil
			}, members("alive", "alive"), drainPoll, []string{"the last member"},
		},
		"no majority": {
			func(*fakeDrainable) error { return errors.New("asked all the same") },
			members("leaving", "down"), 0, []string{"a majority of the members is down", "keys_held=7"},
		},
		"the others end too": {
			func(f *fakeDrainable) error {
				f.status = members("leaving", "down", "down")
				return nil
			}, members("alive", "alive", "alive"), drainPoll, []string{"a majority of the members is down"},
		},
		"needed": {
			func(f *fakeDrainable) error {
				if f.needed.IsZero() {
					f.needed = time.Now().Add(time.Minute)
				}
				return node.ErrTooFew
			}, members("alive", "alive"), time.Minute, []string{"shutdown delayed", "waiting for n2", "before draining finished"},
		},
		"refused": {
			func(*fakeDrainable) error { return node.ErrTooFew },
			members("alive", "alive"), 0, []string{"before draining finished", "too few replicas"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := &fakeDrainable{left: make(chan struct{}), status: test.status}
				f.leave = func() error { return test.leave(f) }
				var log bytes.Buffer
				begun := time.Now()
				drain(t.Context(), f, hclog.New(&hclog.LoggerOptions{Output: &log}))
				// The node notices a change at its next poll.
				if took := time.Since(begun); took < test.took || took > test.took+drainPoll {
					t.Errorf("took %s, want %s", took, test.took)
				}
				for _, want := range test.log {
					if !strings.Contains(log.String(), want) {
						t.Errorf("logged %swant %s", &log, want)
					}
				}
			})
		})
	}
}
