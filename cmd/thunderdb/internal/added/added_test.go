package added

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// project is a volume and its containers, in a synctest bubble.
type project struct {
	t       *testing.T
	dir     string
	stopped atomic.Bool // The seeds have stopped.
	running sync.Map    // It maps a node to its container.
}

func inProject(t *testing.T, test func(*testing.T, *project)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &project{t: t, dir: t.TempDir()}) })
}

// container is a Cluster that has every node but "forgotten" and "unlisted", and rejects the token "wrong".
type container struct {
	*project
	id, token string
}

func (c container) Member(ctx context.Context, name string) ([]string, error) {
	if c.token == "wrong" {
		<-ctx.Done()
	}
	if name == "forgotten" {
		return nil, ErrNotMember
	}
	if name == "unlisted" {
		return nil, nil
	}
	return []string{"--weight=1"}, ctx.Err()
}

func (c container) Serve(ctx context.Context, name, dir string, _ []string) error {
	if other, twice := c.running.Swap(name, c.id); twice {
		c.t.Errorf("%s runs in %s and %s", name, other, c.id)
	}
	defer c.running.Delete(name)
	err := os.MkdirAll(dir, 0o700)
	<-ctx.Done()
	return err
}

func (c container) Running(context.Context) bool { return !c.stopped.Load() }
func (c container) Log(name, message string)     { c.t.Log(c.id, name, message) }

// start starts a container, and advances the fake clock until the others have reacted.
func (p *project) start(id, token string, run func(Nodes, context.Context, string) error) (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var process sync.WaitGroup
	process.Go(func() {
		if err := run(Nodes{p.dir, token, container{p, id, token}}, ctx, id); err != nil {
			p.t.Errorf("%s: %v", id, err)
		}
	})
	p.t.Cleanup(process.Wait)
	<-time.After(5 * pollInterval)
	return func() {
		cancel()
		process.Wait()
	}
}

func (p *project) resume(token string) (stop func()) {
	return p.start("added", token, func(n Nodes, ctx context.Context, _ string) error { return n.Resume(ctx) })
}

// expect checks the running nodes, each written as NODE@CONTAINER.
func (p *project) expect(want ...string) {
	p.t.Helper()
	var got []string
	for name, id := range p.running.Range {
		got = append(got, name.(string)+"@"+id.(string))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		p.t.Errorf("got %q, want %q", got, want)
	}
}

func TestScaledContainersTakeOverMembersBeforeAddingAny(t *testing.T) {
	t.Parallel()
	inProject(t, func(_ *testing.T, p *project) {
		stopA := p.start("a", "", Nodes.RunScaled)
		p.start("b", "", Nodes.RunScaled)()
		stopA()
		p.start("b", "", Nodes.RunScaled)
		p.resume("")
		p.expect("a@added", "b@b")
		p.start("c", "", Nodes.RunScaled)
		p.start("d", "", Nodes.RunScaled)
		p.expect("a@c", "b@b", "d@d")
	})
}

func TestScaledContainerSkipsOtherStores(t *testing.T) {
	t.Parallel()
	inProject(t, func(t *testing.T, p *project) {
		p.start("forgotten", "", Nodes.RunScaled)()
		p.start("unlisted", "", Nodes.RunScaled)()
		p.start("oneoff", "", Nodes.RunOneOff)()
		p.start("old", "", Nodes.RunScaled)()
		oldRelease, err := tryLock(filepath.Join(p.dir, "old", "LOCK"))
		if err != nil {
			t.Fatal(err)
		}
		defer oldRelease.Close()
		p.start("a", "", Nodes.RunScaled)
		p.expect("a@a")
	})
}

func TestContainerStopsWhenTheTokenChanges(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ before, after, want string }{
		{"", "", "a@a forgotten@forgotten"},
		{"one", "one", "a@a forgotten@forgotten"},
		{"one", "wrong", "a@a forgotten@forgotten"},
		{"", "one", "a@added"},
		{"one", "two", "a@added"},
		{"one", "", "a@added"},
	} {
		inProject(t, func(_ *testing.T, p *project) {
			p.start("a", test.before, Nodes.RunOneOff)
			p.start("forgotten", test.before, Nodes.RunOneOff)
			p.resume(test.after)
			p.expect(strings.Fields(test.want)...)
		})
	}
}

func TestOneOffContainerDoesNotTakeOverAResumedNode(t *testing.T) {
	t.Parallel()
	inProject(t, func(t *testing.T, p *project) {
		p.start("a", "", Nodes.RunOneOff)()
		p.resume("new")
		restarted := Nodes{Dir: p.dir, Cluster: container{project: p}}
		if err := restarted.RunOneOff(t.Context(), "a"); !errors.Is(err, errInUse) {
			t.Errorf("got %v, want %v", err, errInUse)
		}
		p.expect("a@added")
	})
}

func TestContainersStopOnlyWithTheWholeCluster(t *testing.T) {
	t.Parallel()
	inProject(t, func(_ *testing.T, p *project) {
		p.start("a", "", Nodes.RunOneOff)
		p.resume("")()
		p.expect("a@a")

		stop := p.resume("")
		p.start("b", "", Nodes.RunScaled)
		time.AfterFunc(time.Second, func() { p.stopped.Store(true) })
		stop()
		p.expect()

		p.start("a", "", Nodes.RunOneOff) // The request to stop does not apply to a later container.
		p.resume("")
		p.expect("a@a", "b@added")
	})
}
