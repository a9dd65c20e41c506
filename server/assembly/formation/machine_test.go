package formation

import (
	"context"
	"net/netip"
	"time"

	"github.com/thunderdb/thunderdb/server/assembly"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// stopTimeout is how long a supervisor waits after SIGTERM before it kills a process.
const stopTimeout = 30 * time.Second

// machine runs the processes of one node, as a supervisor does. Only the test's goroutine uses it.
type machine struct {
	nodePlan
	w       *world
	number  int
	name    string
	ip      netip.Addr
	starts  int
	emptied time.Time // is when the node last restarted with an empty store
	disk    *disk     // is nil for the memory store
	// storage is the ID of the node's store, or 0 if it has none.
	storage  uint64
	listed   bool // DNS has its address.
	listedAt time.Time
	// lastDisturbed is when the process was last seen cut off or paused.
	lastDisturbed time.Time

	running *supervised // is nil while the node is down
}

// supervised is a process with the means to stop it.
type supervised struct {
	*process
	terminate context.CancelFunc
	kill      context.CancelCauseFunc
	exited    chan error
	// killAt and downtime are set when the process is told to stop.
	killAt   time.Time
	downtime time.Duration
}

// instance returns the machine's current instance, or nil.
func (m *machine) instance() *instance {
	if m.running == nil {
		return nil
	}
	return m.running.current.Load()
}

// join returns the node's flags.
func (m *machine) join() assembly.Join { return m.w.plan.deployment.join(m.number, len(m.w.machines)) }

func (m *machine) start() {
	w := m.w
	if m.starts > 0 && w.plan.changesAddress(m.number) {
		m.changeAddress()
	}
	if m.starts > 0 && m.disk == nil {
		m.emptied = time.Now()
	}
	m.starts++
	if m.durable && m.disk == nil {
		m.disk = newDisk()
	}
	w.event("fault: %s starts at %s", m.name, m.ip)
	w.links.setPower(m.ip, true)

	alive, kill := context.WithCancelCause(context.Background())
	ctx, terminate := context.WithCancel(context.Background())
	p := &process{name: m.name, ip: m.ip, host: w.net.Host(m.ip.String()), disk: m.disk, logger: w.logger(alive, m.name), alive: alive}
	running := &supervised{process: p, terminate: terminate, kill: kill, exited: make(chan error, 1)}
	m.running = running
	join := m.join()
	w.goroutines.Go(func() { running.exited <- p.run(ctx, join) })

	w.after(m.listedAfter, func() {
		if m.running == running {
			m.listed = true
			m.listedAt = time.Now()
			w.publishRecords()
		}
	})
}

// changeAddress gives the machine a new address. The old one becomes silent.
func (m *machine) changeAddress() {
	m.w.links.setPower(m.ip, false)
	m.ip = nodeIP(m.number, m.starts)
	m.w.configureResolver(m)
}

// kill ends the process at once. Its goroutines finish later, without network and store.
func (m *machine) kill() {
	running := m.running
	m.running = nil
	running.kill(simnet.ErrCrashed)
	running.host.Crash()
	running.terminate()
	m.w.net.Resume(m.ip.String())
	if !m.durable {
		m.storage = 0
	}
	m.listed = false
	m.w.publishRecords()
}

// terminate sends SIGTERM. The node starts again when it has been down for downtime.
func (m *machine) terminate(downtime time.Duration) {
	m.running.killAt = time.Now().Add(stopTimeout)
	m.running.downtime = downtime
	m.running.terminate()
}

// stopping reports whether the process has been told to stop.
func (m *machine) stopping() bool { return m.running != nil && !m.running.killAt.IsZero() }

// supervise restarts a process that was told to stop, and fails the test if another one exits.
func (m *machine) supervise() {
	running := m.running
	if running == nil {
		return
	}
	select {
	case err := <-running.exited:
		if !m.stopping() {
			m.w.t.Fatalf("%s has exited although it was not told to: %v", m.name, err)
		}
		m.w.event("fault: %s has exited: %v", m.name, err)
		m.w.census.noteExit(m)
	default:
		if !m.stopping() || time.Now().Before(running.killAt) {
			return
		}
		m.w.event("fault: %s is killed after the stop timeout", m.name)
	}
	m.kill()
	m.w.after(running.downtime, m.start)
}
