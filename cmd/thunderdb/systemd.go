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

// Until a node is ready, it reports to systemd at intervals of reportEvery, and each time extends the start
// timeout by patience. TimeoutStartSec thus stops only a hung process, however long the node takes to receive
// its data.
const (
	reportEvery = 10 * time.Second
	patience    = time.Minute
)

// notifySystemd reports the node's state to systemd if it runs in a Type=notify unit: ready once it has its
// data, and stopping once ctx is done. It returns an error if a notification cannot be sent.
func notifySystemd(ctx context.Context, s starting) error {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	return tellSystemd(ctx, s, func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	})
}

// starting is the part of [server.Server] that the systemd notifications need.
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
	return tell("STOPPING=1\nSTATUS=Shutting down.")
}
