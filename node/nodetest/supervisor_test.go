package nodetest

import (
	"maps"
	"slices"
	"time"
)

// terminate sends SIGTERM to some nodes at once. Nobody kills them if they take long.
func (o *operator) terminate(names ...string) {
	for _, name := range names {
		o.c.event("fault: %s is asked to shut down", name)
		o.terminating[name] = true
		o.c.life(name).program.shutDown()
	}
}

// noteTerminated handles the exit of a node that has got SIGTERM.
func (o *operator) noteTerminated(l *life) {
	delete(o.terminating, l.name)
	o.c.gossip.goodbye(l.pool, time.Now())
	o.kill(l.name, false)
}

// stillTerminating returns the nodes that have got SIGTERM and are still running.
func (o *operator) stillTerminating() []string {
	o.handleExits()
	return slices.Sorted(maps.Keys(o.terminating))
}

// startExited starts all stopped nodes again.
func (o *operator) startExited() {
	for _, name := range slices.Sorted(maps.Keys(o.stopped)) {
		if o.stopped[name] {
			o.start(name)
		}
	}
}

// completeRestarts starts each terminated node again once it has exited. It fails the test if one never exits.
func (o *operator) completeRestarts() {
	o.t.Helper()
	deadline := time.Now().Add(10 * time.Minute)
	for len(o.stillTerminating()) > 0 {
		if time.Now().After(deadline) {
			name := o.stillTerminating()[0]
			o.t.Fatalf("%s does not exit: %v; %+v", name, o.c.Node(name).Needed(), o.status(name).Problems)
		}
		o.startExited()
		o.pass(time.Second)
	}
	o.startExited()
}
