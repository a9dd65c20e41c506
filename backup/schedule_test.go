package backup

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
)

// telling is a directory that tells when a backup is complete.
type telling struct {
	dir
	complete chan string
}

func (d telling) Put(ctx context.Context, name string, data []byte) error {
	err := d.dir.Put(ctx, name, data)
	if strings.HasSuffix(name, manifestName) {
		d.complete <- name
	}
	return err
}

// slowRemoval is a directory that removes nothing until it has three complete backups.
type slowRemoval struct {
	dir
	manifests atomic.Int64
	released  chan struct{}
}

func (d *slowRemoval) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, manifestName) && d.manifests.Add(1) == 3 {
		close(d.released)
	}
	return d.dir.Put(ctx, name, data)
}

func (d *slowRemoval) Remove(ctx context.Context, name string) error {
	<-d.released
	return d.dir.Remove(ctx, name)
}

func TestBackupsContinueDuringSlowRetention(t *testing.T) {
	t.Parallel()
	db := startNode(t)
	at := &slowRemoval{dir: dir(t.TempDir()), released: make(chan struct{})}
	backdate(t, at.dir, backUp(t, db, at.dir, true), 2*wholeEvery)
	s := &Schedule{
		Target: at, Every: time.Millisecond, Keep: time.Hour,
		Connect: func() (*client.Client, error) { return db, nil }, Logger: hclog.NewNullLogger(),
	}
	_, err := s.saveAndPrune(t.Context())
	must(t, err)
	if all, err := List(t.Context(), at); err != nil || len(all) < 3 || time.Since(all[0].Began) > wholeEvery {
		t.Errorf("the target has %v, want only new backups: %v", all, err)
	}
}

// Of several that run a schedule, one makes the backups, and all know of them.
func TestSchedule(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), telling{dir(t.TempDir()), make(chan string, 2)}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	schedules := map[string]*Schedule{}
	for _, name := range []string{"n1", "n2"} {
		s := &Schedule{
			Target: at, Every: time.Hour, Keep: time.Hour, Node: name,
			Connect: func() (*client.Client, error) { return db, nil }, Logger: hclog.NewNullLogger(),
		}
		schedules[name] = s
		running.Go(func() { s.Run(ctx) })
	}
	<-at.complete
	stop()
	running.Wait()
	b := newest(t, at)
	if all, err := List(t.Context(), at); err != nil || len(all) != 1 {
		t.Errorf("%d backups, %v", len(all), err)
	}
	item, err := db.Get(t.Context(), LeaseKey)
	if err != nil {
		t.Fatal(err)
	}
	var holder State
	if err := json.Unmarshal(item.Value, &holder); err != nil {
		t.Fatal(err)
	}
	other := schedules["n1"]
	if holder.Node == "n1" {
		other = schedules["n2"]
	}
	schedules[holder.Node].set(func(state *State) { state.Last = b.Began }) // it may have been stopped before
	if held, err := schedules[holder.Node].renew(t.Context()); err != nil || !held {
		t.Errorf("%s does not keep the lease: %v", holder.Node, err)
	}
	if held, err := other.renew(t.Context()); err != nil || held || !other.State().Last.Equal(b.Began) {
		t.Errorf("%s has the lease, too, or knows nothing of the backup: %t, %+v, %v", other.Node, held, other.State(), err)
	}
	if err := db.Delete(t.Context(), LeaseKey); err != nil { // as when it ends
		t.Fatal(err)
	}
	if held, err := other.renew(t.Context()); err != nil || !held || !other.State().Last.Equal(b.Began) {
		t.Errorf("%s does not take over: %t, %+v, %v", other.Node, held, other.State(), err)
	}
}
