package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// scriptRoute is a way to send a script, and the state of its first key, which is always "a".
type scriptRoute struct {
	command, keys string
	// elements is the length of the list in the key. The key is a string if that is negative.
	elements         int
	multi, pipelined bool
}

var scriptRoutes = map[string]scriptRoute{
	"no key":          {command: "EVAL", keys: "0"},
	"absent key":      {command: "EVAL", keys: "1 a"},
	"string":          {command: "EVALSHA", keys: "1 a", elements: -1},
	"small list":      {command: "EVAL", keys: "1 a", elements: 1},
	"large list":      {command: "EVALSHA", keys: "1 a", elements: 100},
	"undeclared list": {command: "EVAL", keys: "0", elements: 100},
	"two keys":        {command: "EVAL", keys: "2 a b"},
	"read-only":       {command: "EVAL_RO", keys: "1 a", elements: -1},
	"read-only list":  {command: "EVALSHA_RO", keys: "1 a", elements: 100},
	"MULTI":           {command: "EVAL", keys: "1 a", multi: true},
	"pipeline":        {command: "EVAL", keys: "1 a", elements: 100, pipelined: true},
}

func (r scriptRoute) run(c *txnCluster, through, script string) string {
	if r.elements < 0 {
		c.doLine(through, "SET a 1")
	} else if r.elements > 0 {
		c.doLine(through, "RPUSH a"+strings.Repeat(" "+strings.Repeat("x", 500), r.elements))
	}
	script = "redis.pcall('LINDEX', 'a', 0) " + script
	if strings.Contains(r.command, "SHA") {
		script = c.do(through, "SCRIPT", "LOAD", script)
		if failed(script) {
			return script
		}
	}
	conn := c.dial(through)
	defer conn.close()
	commands := [][]string{append([]string{r.command, script}, strings.Fields(r.keys)...)}
	if r.multi {
		return conn.multi(commands...)
	}
	if r.pipelined {
		commands = append(commands, slices.Repeat([][]string{{"EVAL", "return 1", "2", "a", "b"}}, 4)...)
	}
	return conn.pipeline(commands...)[0]
}

func TestScriptLimitsDoNotDependOnTheRoute(t *testing.T) {
	t.Parallel()
	const (
		recurse = "local function f(n) if n > 0 then f(n - 1) end end "
		publish = "local m = string.rep('x', 1e6) for i = 1, %d do redis.call('PUBLISH', 'c', m) end"
	)
	for limit, test := range map[string]struct {
		script, want string
		writes       bool
		delay        time.Duration
	}{
		"time for keys":     {script: "for i = 1, 6000 do redis.call('GET', 'k'..i) end", want: "done", delay: 100 * time.Millisecond},
		"time for writes":   {script: "for i = 1, 6000 do redis.call('SET', 'k'..i, 1) end", want: "done", delay: 60 * time.Millisecond, writes: true},
		"too much heap":     {script: "pcall(string.rep, 'x', 3e8)", want: "not enough memory"},
		"heap and reply":    {script: "do return string.rep('x', 9e6)..'done' end", want: "done"},
		"source":            {script: strings.Repeat(" ", 511<<10), want: "done"},
		"too much source":   {script: strings.Repeat(" ", 512<<10), want: "512 KiB"},
		"depth":             {script: recurse + "f(15900) assert(pcall(f, 990)) coroutine.wrap(f)(190)", want: "done"},
		"too much depth":    {script: recurse + "f(16100)", want: "stack"},
		"messages":          {script: fmt.Sprintf(publish, 16), want: "done", writes: true},
		"too many messages": {script: fmt.Sprintf(publish, 17), want: "16 MiB", writes: true},
		"collection":        {script: "redis.call('DEL', 'a') for i = 1, 1100 do redis.call('RPUSH', 'a', string.rep('x', 1000)) end", want: "done", writes: true},
		"too large a value": {script: "redis.call('SET', 'a', string.rep('x', 2e6))", want: "limit", writes: true},
		"too large an item": {script: "redis.call('DEL', 'a') redis.call('RPUSH', 'a', string.rep('x', 2e6))", want: "limit", writes: true},
	} {
		for name, route := range scriptRoutes {
			if test.writes && strings.HasSuffix(route.command, "_RO") {
				continue
			}
			txnRounds(t, limit+", "+name, Options{Timeout: 10 * time.Second}, func(t *testing.T, c *txnCluster) {
				c.memory.Store(256 << 20)
				_, others := c.someExecutor()
				c.Network().TransitAll(Transit{Delay: test.delay})
				began := time.Now()
				got := route.run(c, others[0], test.script+" return 'done'")
				if test.delay > 0 && time.Since(began) < 10*time.Second {
					t.Error("the usual time was enough, so the test shows nothing")
				}
				if !strings.Contains(got, test.want) {
					t.Errorf("got %.200q, want %q", got, test.want)
				}
			})
		}
	}
}
