package rediskv

import "context"

// client sends commands to a standalone server or a Redis Cluster. It connects on first use, and is safe for
// concurrent use. Because it retries, a command may run twice.
type client struct {
	standalone *pool    // nil for a Cluster
	cluster    *cluster // nil for a standalone server
}

func newClient(t *target, dial dialFunc) client {
	if t.cluster() {
		return client{cluster: newCluster(t.hosts, dial)}
	}
	return client{standalone: newPool(t.hosts[0], dial)}
}

// do sends a command whose first argument is a key, and returns its reply.
func (c client) do(ctx context.Context, name, key string, args ...any) (any, error) {
	one := newCommand(name, key, args...)
	c.send(ctx, one)
	return one.result()
}

// run runs a script, and returns its reply.
func (c client) run(ctx context.Context, s *script, keys []string, args ...any) (any, error) {
	one := s.call(keys, args...)
	c.send(ctx, one)
	return one.result()
}

// send pipelines the commands, and stores a reply or an error in each. Commands for the same slot are sent in
// order. If a server has not cached a script, send repeats that command with the script's source.
func (c client) send(ctx context.Context, commands ...*command) {
	c.exchange(ctx, commands)
	var unknown []*command
	for _, one := range commands {
		if one.script != nil && isRedisError(one.err, "NOSCRIPT") {
			one.name = "EVAL"
			one.args[0] = one.script.source
			unknown = append(unknown, one)
		}
	}
	c.exchange(ctx, unknown)
}

func (c client) exchange(ctx context.Context, commands []*command) {
	if len(commands) == 0 {
		return
	}
	if c.cluster != nil {
		c.cluster.exchange(ctx, commands)
		return
	}
	_ = c.standalone.exchange(ctx, commands) // The error is also stored in each command.
}

// close closes all connections. No call may be in progress.
func (c client) close() error {
	if c.cluster != nil {
		return c.cluster.close()
	}
	return c.standalone.conns.Close()
}
