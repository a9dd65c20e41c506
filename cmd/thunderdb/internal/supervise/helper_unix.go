//go:build unix

package supervise

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// A helper's name is its argument 0. It must not contain the program's, or pkill would signal the helpers with the caller.
const (
	supervisorName = "lock-supervisor"
	witnessName    = "lock-witness"
)

// order is a message to a supervisor. It has Deadline and Grace, as the first does, or one of the other fields.
type order struct {
	Deadline  time.Time
	Grace     time.Duration
	Received  syscall.Signal // by the caller
	Witnessed syscall.Signal
	Stop      bool
}

// report is a supervisor's only message.
type report struct {
	Outcome Outcome
	Error   string
}

// RunIfHelper does a helper's work and exits, if [Run] has started this process.
func RunIfHelper() {
	name := os.Args[0]
	work, isHelper := map[string]func(args []string) error{supervisorName: supervise, witnessName: witness}[name]
	if !isHelper {
		return
	}
	setProcessName(name)
	if err := work(os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func helper(name string, args ...string) *exec.Cmd {
	self, err := executable()
	return &exec.Cmd{Path: self, Args: append([]string{name}, args...), Err: err}
}

// receive returns the messages of another process, in a channel that is closed when that process has exited.
func receive[T any](pipe *os.File) <-chan T {
	in := json.NewDecoder(pipe)
	messages := make(chan T)
	go func() {
		defer close(messages)
		for {
			var message T
			if in.Decode(&message) != nil {
				return
			}
			messages <- message
		}
	}()
	return messages
}
