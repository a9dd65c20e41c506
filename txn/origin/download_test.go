package origin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestExpiredDownloadNamesWhatTookItsTime(t *testing.T) {
	t.Parallel()
	const timeout, late = 5 * time.Second, 4900 * time.Millisecond
	for name, test := range map[string]struct {
		executorWait, originWait time.Duration // for memory
		wrote                    bool
		want                     error
	}{
		"memory comes late at the origin":   {originWait: late, want: work.ErrBusy},
		"memory comes late at the executor": {executorWait: late, want: work.ErrBusy},
		"memory never comes":                {originWait: 2 * timeout, want: work.ErrBusy},
		"the executor stops answering":      {originWait: time.Second, want: peer.ErrNotSent},
		"the request has committed":         {originWait: late, wrote: true, want: peer.ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				client := newTestClient()
				client.Node = remote{}
				origin := client.At(0)
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				call, err := origin.Start(ctx, &Request{Program: "read"})
				if err != nil {
					t.Fatal(err)
				}

				// The memory must be taken before the announcement, which may come at once.
				others := client.Memory.Force(client.Memory.Stats().Size)
				time.AfterFunc(test.originWait, others.Release)

				answer := format.Result{ID: call.request.ID, Data: make([]byte, 1<<20)}
				announcement := answer.Part(test.wrote, 0, 0)
				announcement.Times.Memory = test.executorWait
				time.AfterFunc(test.executorWait, func() {
					origin.Deliver(origin.session, &format.Reply{Results: []format.Result{announcement}})
				})

				_, err = call.Wait(ctx, nil)
				if !errors.Is(err, test.want) {
					t.Errorf("got %v, want %v", err, test.want)
				}
				if test.wrote && (errors.Is(err, work.ErrBusy) || format.IsNotApplied(err)) {
					t.Errorf("the error of a committed request invites a retry: %v", err)
				}
			})
		})
	}
}
