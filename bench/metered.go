package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

const (
	entryBytesMetric = "thunderdb_store_read_bytes_total"
	pacedBytesMetric = "thunderdb_store_paced_read_bytes_total"
)

// cappedNodes is three disk nodes with 512 MiB each, and otherwise default settings.
func cappedNodes(program string) *system {
	s := onDisk(program)
	s.memoryLimit = 512 * mib
	s.staysEmpty = true
	return s
}

// expense is what processes have used. Times are in seconds, and sizes are in bytes.
type expense struct {
	Seconds     float64
	CPU         float64
	Entries     float64 // read from the store, cached or not, except for Paced
	Paced       float64 // read at a limited rate, as by the scrub
	Syscalls    float64 // returned by read(2) and its variants
	Commands    float64 // the part of Syscalls that commands have read
	DiskRead    float64
	DiskWritten float64
	Allocations float64
	Wakeups     float64 // voluntary context switches
	Peak        float64 // the resident memory of the largest process
}

// add adds the counters of other, multiplied by factor, and keeps the higher peak.
func (e *expense) add(other expense, factor float64) {
	e.Seconds += factor * other.Seconds
	e.CPU += factor * other.CPU
	e.Entries += factor * other.Entries
	e.Paced += factor * other.Paced
	e.Syscalls += factor * other.Syscalls
	e.Commands += factor * other.Commands
	e.DiskRead += factor * other.DiskRead
	e.DiskWritten += factor * other.DiskWritten
	e.Allocations += factor * other.Allocations
	e.Wakeups += factor * other.Wakeups
	e.Peak = max(e.Peak, other.Peak)
}

// read returns the bytes that nodes and commands have read at full speed.
func (e expense) read() float64 { return e.Entries + e.Commands }

func (e expense) String() string {
	return fmt.Sprintf("%.0f s, %.2f s of CPU, %.0f MiB; read %.2f MB of entries, %.0f MB paced, %.1f MB by commands, %.0f MB in system calls",
		e.Seconds, e.CPU, e.Peak/mib, e.Entries/1e6, e.Paced/1e6, e.Commands/1e6, e.Syscalls/1e6)
}

// metered is a cluster whose expense is counted across restarts of its nodes. An etcd cluster can only be measured.
type metered struct {
	*cluster
	exited expense // of stopped nodes and finished commands
}

func (m *metered) running() (nodes []int) {
	for node, cmd := range m.processes {
		if cmd.ProcessState == nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// measure returns the expense of all nodes and commands while do runs.
func (m *metered) measure(ctx context.Context, do func() error) (expense, error) {
	m.exited.Peak = 0
	for _, node := range m.running() {
		const resetPeak = "5" // See proc_pid_clear_refs(5).
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", m.processes[node].Process.Pid), []byte(resetPeak), 0o600); err != nil {
			return expense{}, err
		}
	}
	return m.measurePart(ctx, do)
}

// measurePart can be called within measure, because it does not reset the peak.
func (m *metered) measurePart(ctx context.Context, do func() error) (expense, error) {
	before, err := m.total(ctx)
	if err != nil {
		return expense{}, err
	}
	began := time.Now()
	if err := do(); err != nil {
		return expense{}, err
	}
	used, err := m.total(ctx)
	used.add(before, -1)
	used.Seconds = time.Since(began).Seconds()
	return used, err
}

func (m *metered) total(ctx context.Context) (expense, error) {
	sum := m.exited
	for _, node := range m.running() {
		used, err := m.expenseOf(ctx, node)
		if err != nil {
			return sum, fmt.Errorf("measure node %d: %w", node, err)
		}
		sum.add(used, 1)
	}
	return sum, nil
}

// expenseOf returns the expense of a node since its last start. It fails if the node has crashed.
func (m *metered) expenseOf(ctx context.Context, node int) (expense, error) {
	process, err := procfs.NewProc(m.processes[node].Process.Pid)
	if err != nil {
		return expense{}, err
	}
	metrics, metricsErr := m.metrics(ctx, node)
	cpu, cpuErr := cpuTime(process.PID)
	io, ioErr := process.IO()
	status, statusErr := process.NewStatus()
	wakeups, wakeupsErr := wakeupsOf(process.PID)
	return expense{
		CPU:         cpu.Seconds(),
		Entries:     metrics[entryBytesMetric],
		Paced:       metrics[pacedBytesMetric],
		Syscalls:    float64(io.RChar),
		DiskRead:    float64(io.ReadBytes),
		DiskWritten: float64(io.WriteBytes),
		Allocations: metrics["go_memstats_mallocs_total"],
		Wakeups:     wakeups,
		Peak:        float64(status.VmHWM),
	}, errors.Join(metricsErr, cpuErr, ioErr, statusErr, wakeupsErr)
}

// wakeupsOf returns the voluntary context switches of a process's threads. Go's threads rarely exit.
func wakeupsOf(pid int) (sum float64, _ error) {
	threads, err := procfs.AllThreads(pid)
	if err != nil {
		return 0, err
	}
	for _, thread := range threads {
		if status, err := thread.NewStatus(); err == nil { // Otherwise the thread has exited.
			sum += float64(status.VoluntaryCtxtSwitches)
		}
	}
	return sum, nil
}

// withClient calls use with an HTTP client of one node.
func (m *metered) withClient(node int, use func(*thunder.Client) error) error {
	db, err := thunder.New(m.addr(node, httpPort))
	if err != nil {
		return err
	}
	defer db.Close()
	return use(db)
}

// metrics returns the metrics of a node by name, which includes any labels.
func (m *metered) metrics(ctx context.Context, node int) (map[string]float64, error) {
	values := map[string]float64{}
	return values, m.withClient(node, func(db *thunder.Client) error {
		text, err := db.Document(ctx, "/metrics")
		for line := range strings.Lines(string(text)) {
			name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
			if value, err := strconv.ParseFloat(number, 64); err == nil {
				values[name] = value
			}
		}
		return err
	})
}

// sumOf returns the sum of a metric over the running nodes.
func (m *metered) sumOf(ctx context.Context, name string) (sum float64, _ error) {
	for _, node := range m.running() {
		metrics, err := m.metrics(ctx, node)
		if err != nil {
			return 0, err
		}
		value, found := metrics[name]
		if !found {
			return 0, fmt.Errorf("node %d has no metric %s", node, name)
		}
		sum += value
	}
	return sum, nil
}

// stop sends a signal to a node, and waits until it has exited.
func (m *metered) stop(ctx context.Context, node int, signal syscall.Signal) error {
	used, err := m.expenseOf(ctx, node)
	if err != nil {
		return err
	}
	cmd := m.processes[node]
	if err := cmd.Process.Signal(signal); err != nil {
		return err
	}
	if err := cmd.Wait(); err != nil && signal != syscall.SIGKILL {
		return fmt.Errorf("stop node %d: %w", node, err)
	}
	used.CPU = finalCPU(cmd)
	m.exited.add(used, 1)
	return nil
}

func finalCPU(cmd *exec.Cmd) float64 {
	return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

// resume starts stopped nodes, and waits until they are ready.
func (m *metered) resume(ctx context.Context, nodes ...int) error {
	for _, node := range nodes {
		cmd, err := m.startProcess(node)
		if err != nil {
			return err
		}
		m.processes[node] = cmd
	}
	return m.awaitReady(ctx)
}

func (m *metered) awaitReady(ctx context.Context) error {
	nodes := m.running()
	return parallel(len(nodes), func(i int) error {
		return m.withClient(nodes[i], func(db *thunder.Client) error {
			return await(ctx, func() error { return db.Ready(ctx) })
		})
	})
}

// restart stops and starts a node, and waits until the cluster is healthy.
func (m *metered) restart(ctx context.Context, node int, signal syscall.Signal) error {
	if err := m.stop(ctx, node, signal); err != nil {
		return err
	}
	if err := m.resume(ctx, node); err != nil {
		return err
	}
	return m.awaitHealthy(ctx)
}

// awaitHealthy waits until no rebalance or repair is pending, as an operator does.
func (m *metered) awaitHealthy(ctx context.Context) error {
	return m.cli(ctx, "status", "--wait", "--timeout", "2h")
}

// awaitQuiet waits until the nodes read hardly any entries, so that a measurement includes the scans that it causes.
func (m *metered) awaitQuiet(ctx context.Context) error {
	const (
		window     = 10 * time.Second
		quietBytes = 1e6
	)
	return launch.Await(ctx, 0, time.Hour, func() error {
		used, err := m.measurePart(ctx, func() error { return launch.Sleep(ctx, window) })
		if used.Entries > quietBytes {
			return fmt.Errorf("the nodes still read %.0f MB in %v", used.Entries/1e6, window)
		}
		return err
	})
}

// cli runs a command against the first node. Its output goes to the log.
func (m *metered) cli(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, m.program, slices.Concat(args, []string{"--addr", m.addr(0, httpPort)})...)
	cmd.Stdout = log.Writer()
	cmd.Stderr = log.Writer()
	if err := cmd.Start(); err != nil {
		return err
	}
	io, ioErr := finalIO(cmd.Process.Pid)
	if err := errors.Join(cmd.Wait(), ioErr); err != nil {
		return fmt.Errorf("thunderdb %s: %w", args[0], err)
	}
	m.exited.add(expense{CPU: finalCPU(cmd), Syscalls: float64(io.RChar), Commands: float64(io.RChar), DiskRead: float64(io.ReadBytes)}, 1)
	return nil
}
