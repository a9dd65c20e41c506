package rediskv

import "context"

// client sends commands to a server or a Cluster. It connects when it is used, and is safe
// for concurrent use. A command may reach its server twice.
type client struct {
	alone   *pool    // nil for a Cluster
	cluster *cluster // nil for a server alone
}

func newClient(t *target, dial dialFunc) client {
	if t.cluster() {
		return client{cluster: newCluster(t.hosts, dial)}
	}
	return client{alone: newPool(t.hosts[0], dial)}
}

// do sends a command whose first argument is a key, and returns its answer.
func (c client) do(ctx context.Context, name, key string, args ...any) (any, error) {
	one := newCommand(name, key, args...)
	c.send(ctx, one)
	return one.result()
}

// run runs a script, and returns its answer.
func (c client) run(ctx context.Context, s *script, keys []string, args ...any) (any, error) {
	one := s.call(keys, args...)
	c.send(ctx, one)
	return one.result()
}

// send sends commands at once, those of a slot in their order, and gives each its answer or
// an error. A server that does not know a script is sent its source.
func (c client) send(ctx context.Context, commands ...*command) {
	c.exchange(ctx, commands)
	var unknown []*command
	for _, one := range commands {
		if one.script != nil && says(one.err, "NOSCRIPT") {
			one.name, one.args[0] = "EVAL", one.script.source
			unknown = append(unknown, one)
		}
	}
	c.exchange(ctx, unknown)
}

func (c client) exchange(ctx context.Context, commands []*command) {
	switch {
	case len(commands) == 0:
	case c.cluster != nil:
		c.cluster.exchange(ctx, commands)
	default:
		_ = c.alone.exchange(ctx, commands) // each command has the error
	}
}

// close closes all connections. No call may be under way.
func (c client) close() error {
	if c.cluster != nil {
		return c.cluster.close()
	}
	return c.alone.conns.Close()
}
