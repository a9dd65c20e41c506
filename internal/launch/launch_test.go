package launch

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

func TestStartAppendsToTheLogAndKillWaits(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	for _, want := range []string{"up\n", "up\nup\n"} {
		cmd := exec.Command("sh", "-c", "echo up >&2; exec sleep 600")
		if err := Start(cmd, log); err != nil {
			t.Fatal(err)
		}
		err := Await(t.Context(), time.Millisecond, time.Minute, func() error {
			if got, _ := os.ReadFile(log); string(got) != want {
				return errors.New("the log is " + string(got))
			}
			return nil
		})
		Kill(cmd)
		if err != nil || cmd.ProcessState == nil {
			t.Fatalf("got %v and the state %v, want %q from a process that has exited", err, cmd.ProcessState, want)
		}
	}
}

func TestAwaitReturnsTheErrorOfTheCheck(t *testing.T) {
	t.Parallel()
	errNotYet := errors.New("not yet")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for ctx, timeout := range map[context.Context]time.Duration{t.Context(): time.Millisecond, canceled: time.Hour} {
		if err := Await(ctx, time.Hour, timeout, func() error { return errNotYet }); !errors.Is(err, errNotYet) {
			t.Errorf("got %v, want %v", err, errNotYet)
		}
	}
}
