package nodetest

import (
	"strings"
	"testing"
	"time"
)

func TestNoLoopSuppressesCommandsOnSeveralKeys(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"BCAST NOLOOP", "NOLOOP"} {
		txnRounds(t, options, Options{}, func(_ *testing.T, c *txnCluster) {
			for _, name := range []string{"n1", "n2"} {
				cc := c.cachingClient(name, options)
				for _, commands := range []string{
					"MSET a 1 b 1",
					"MGET a b;DEL a b;MGET a b",
					"UNLINK a b never",
					"MSET a 1 b 1;DEL a b;MSET a 2 b 2",
					"MSET a 3 b 3;DEL a",
				} {
					cc.do(commands)
					c.Pass(2 * time.Second)
					cc.expectMessages(commands)
				}
				cc.do("CLIENT TRACKING OFF")
			}
		})
	}
}

// The client may have read the other's value, although its node never has.
func TestNoLoopReportsAValueBetweenTwoDeletions(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"BCAST NOLOOP", "NOLOOP"} {
		txnRounds(t, options, Options{}, func(t *testing.T, c *txnCluster) {
			cc := c.cachingClient("n1", options)
			other := c.cachingClient("n2", "")
			for _, commands := range []string{"SET a 1;DEL a", "MSET a 1 b 1;DEL a b"} {
				for _, pause := range []time.Duration{0, 3 * time.Second} {
					cc.do("DEL a b")
					c.Pass(pause)
					cc.fill("a", "GET a")
					other.do(commands)
					c.Pass(time.Second)
					cc.mu.Lock()
					if len(cc.cache) > 0 {
						t.Errorf("%s after %v was not reported", commands, pause)
					}
					cc.filling = ""
					cc.mu.Unlock()
				}
			}
		})
	}
}

func TestNoLoopTracksAReadThatFollowsAWriteInAPipeline(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		cc := c.cachingClient("n1", "NOLOOP")
		for _, commands := range []string{
			"SET a 1;GET a",
			"GET a;DEL a b;GET a",
			"MULTI;SET a 1;GET a;EXEC",
			`EVAL "redis.call('del', 'a')" 1 a;GET a`,
		} {
			cc.do(commands)
			c.Pass(3 * time.Second)
			c.doLine("n2", "SET a theirs")
			cc.expectMessages(commands, "a")
		}
	})
}

// renewLock is what rueidislock runs whenever its key is invalidated.
const renewLock = `EVAL "redis.call('pexpire', 'a', 600000) return redis.call('type', 'a')" `

func TestNoLoopKeepsTrackingAKeyThatAJobWritesAndReads(t *testing.T) {
	t.Parallel()
	for options, prefix := range map[string]string{"": "", "OPTOUT": "", "OPTIN": "CLIENT CACHING YES;"} {
		for kind, create := range map[string]string{"string": "SET a 1", "large": "RPUSH a" + strings.Repeat(" "+strings.Repeat("x", 500), 100)} {
			txnRounds(t, options+kind, Options{}, func(t *testing.T, c *txnCluster) {
				cc := c.cachingClient("n1", "NOLOOP "+options)
				neighbor := c.cachingClient("n1", "")
				for _, job := range []string{
					renewLock + "1 a",
					renewLock + "0",
					`EVAL "redis.call('type', 'a') redis.call('pexpireat', 'a', 9e12)" 1 a`,
					`EVAL "for i = 1, 1e5 do end redis.call('set', 'a', 2) redis.call('get', 'a')" 1 a`,
					"MULTI;PEXPIRE a 600000;TYPE a;EXEC",
				} {
					c.doLine("n2", "DEL a")
					c.doLine("n2", create)
					c.Pass(3 * time.Second)
					neighbor.do("TYPE a")
					for range 3 {
						cc.do(prefix + job)
					}
					cc.expectMessages(job)
					neighbor.expectMessages(job, "a")
					c.doLine("n2", "SET a theirs")
					cc.expectMessages("a write after "+job, "a")
				}
				cc.do(prefix + `EVAL "redis.call('type', 'a') redis.call('del', 'a')" 1 a`)
				c.Pass(time.Second)
				cc.mu.Lock()
				if len(cc.messages) == 0 {
					t.Error("the release of a lock was not reported")
				}
				cc.messages = nil
				cc.mu.Unlock()
				c.awaitNoClaims()
				cc.do(prefix + `EVAL "redis.call('set', 'a', 1, 'px', 500) redis.call('get', 'a')" 1 a`)
				cc.expectMessages("the expiry", "a")
			})
		}
	}
}

func TestNoLoopReportsAWriteThatRacesWithAJob(t *testing.T) {
	t.Parallel()
	for _, job := range []string{
		`EVAL "redis.call('incr', 'a') return redis.call('get', 'a')" 1 a`,
		`EVAL "return redis.call('incr', 'a')" 1 a`,
		`EVAL "return redis.call('incr', 'a')" 2 a b`,
		"MULTI;INCR a;GET a;EXEC",
	} {
		txnRounds(t, job, Options{}, func(t *testing.T, c *txnCluster) {
			c.Network().TransitAll(Transit{Delay: 2 * time.Millisecond})
			cc := c.cachingClient("n1", "NOLOOP")
			reads := strings.Contains(strings.ToLower(job), "get")
			for lead := -20 * time.Millisecond; lead <= 20*time.Millisecond; lead += time.Millisecond {
				cc.do("SET a 0;GET a")
				c.running.Go(func() {
					time.Sleep(-lead)
					c.do("n2", "INCRBY", "a", "100")
				})
				time.Sleep(lead)
				cameFirst := strings.Contains(cc.do(job), "101")
				c.Pass(time.Second)
				cc.mu.Lock()
				if (reads || cameFirst) && len(cc.messages) == 0 {
					t.Errorf("a write with a lead of %v was not reported", lead)
				}
				cc.messages = nil
				cc.mu.Unlock()
			}
		})
	}
}

// At the executor, an update of one key can use others too.
func TestNoLoopReportsAnUndeclaredKeyBesideALargeCollection(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.doLine("n2", "RPUSH a"+strings.Repeat(" "+strings.Repeat("x", 500), 100))
		c.Pass(3 * time.Second)
		cc := c.cachingClient("n1", "NOLOOP")
		cc.do(`EVAL "redis.call('llen', 'a') return redis.call('get', 'b')" 1 a`)
		c.doLine("n2", "SET b theirs")
		cc.expectMessages("a write to the undeclared key", "b")
	})
}
