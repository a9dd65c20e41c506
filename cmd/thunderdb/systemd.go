package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/thunderdb/thunderdb/server"
)

// A node that is not ready says so every reportEvery, and asks for patience from then on: so
// TimeoutStartSec ends only a process that hangs, however long it takes to fill a node.
const (
	reportEvery = 10 * time.Second
	patience    = time.Minute
)

// notifySystemd tells systemd how far a node is, if its unit is of Type=notify: ready once it
// holds its copies, and stopping once ctx has ended. The error is that systemd does not hear it.
func notifySystemd(ctx context.Context, s starting) error {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	return tellSystemd(ctx, s, func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	})
}

// starting is what systemd is told of a [server.Server].
type starting interface {
	Ready() error
	AwaitReady(context.Context) error
	HTTPAddr() string
}

func tellSystemd(ctx context.Context, s starting, tell func(string) error) error {
	for {
		why := s.Ready()
		if why == nil {
			if err := tell("READY=1\nSTATUS=Serving clients at " + s.HTTPAddr() + "."); err != nil {
				return err
			}
			break
		}
		status := strings.ReplaceAll(why.Error(), "\n", "; ")
		if err := tell(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d\nSTATUS=%s", patience.Microseconds(), status)); err != nil {
			return err
		}
		waiting, stop := context.WithTimeout(ctx, reportEvery)
		err := s.AwaitReady(waiting)
		stop()
		if ctx.Err() != nil || errors.Is(err, server.ErrEnded) {
			break
		}
	}
	<-ctx.Done()
	return tell("STOPPING=1\nSTATUS=Ends.")
}
