package simnet

import (
	"encoding/binary"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Trace hashes the packets of a simulation, and prints its events as a timeline. Printing does not change
// the history. Its methods are safe for concurrent use.
type Trace struct {
	began    time.Time
	printing bool

	mu      sync.Mutex // guards what follows
	packets int
	digest  *xxhash.Digest
	header  []byte // is reused for each packet
}

// NewTrace returns a trace whose times count from now.
func NewTrace() *Trace {
	return &Trace{began: time.Now(), printing: os.Getenv(TimelineVariable) != "", digest: xxhash.New()}
}

// Packet adds the current time, a host's name and the bytes of a packet to the hash.
func (tr *Trace) Packet(host string, data []byte) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.packets++
	tr.header = binary.AppendVarint(tr.header[:0], int64(time.Since(tr.began)))
	tr.header = binary.AppendVarint(tr.header, int64(len(data)))
	tr.header = append(tr.header, host...)
	_, _ = tr.digest.Write(tr.header) // a digest accepts every write
	_, _ = tr.digest.Write(data)
}

// String returns the number of packets so far, and their hash.
func (tr *Trace) String() string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return fmt.Sprintf("%d, hash %016x", tr.packets, tr.digest.Sum64())
}

// Printing reports whether the timeline is printed.
func (tr *Trace) Printing() bool { return tr.printing }

// Event adds a line to the timeline. It is printed at once, so that a panic does not lose it.
func (tr *Trace) Event(format string, args ...any) {
	if tr.printing {
		fmt.Printf("%11.6f %s\n", time.Since(tr.began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// Report is called when a simulation has ended. It prints the hash for `make sim`. Under a plain `go test`,
// it tells a test that has failed how to run the same faults deterministically.
func (tr *Trace) Report(t testing.TB, seed uint64) {
	if os.Getenv(ModeVariable) == ModeRun {
		fmt.Println(HashPrefix + tr.String())
	} else if t.Failed() {
		t.Logf("to inject the same faults with a replayable schedule: %s", ReplayCommand(t.Name(), seed))
	}
}
