package nodetest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// run executes one script command and returns its output. The caller prints any error after that output.
func (s *script) run(cmd command) (string, error) {
	if cmd.name == "nodes" {
		return "", s.nodes(cmd)
	}
	if s.c == nil {
		return "", fmt.Errorf("%w: the first one is nodes", errUsage)
	}
	if n, fixed := arity[cmd.name]; fixed && len(cmd.args) != n {
		return "", cmd.takes(n)
	}
	for _, group := range []func(command) (string, bool, error){s.runClient, s.runFault, s.runLifecycle, s.runCheck} {
		if said, known, err := group(cmd); known {
			return said, err
		}
	}
	return "", errUsage
}

func (s *script) nodes(cmd command) error {
	if s.c != nil {
		return fmt.Errorf("%w: a second cluster", errUsage)
	}
	opts := Options{Forgetful: cmd.flag("forgetful"), Nodes: cmd.args, Log: true}
	if err := cmp.Or(
		option(cmd, "repair", &opts.RepairEvery, time.ParseDuration),
		option(cmd, "grace", &opts.Grace, time.ParseDuration),
		option(cmd, "replicas", &opts.Replicas, strconv.Atoi),
	); err != nil {
		return err
	}
	s.c = New(s.t, opts)
	return nil
}

// runClient executes the commands that act as clients. known is false for any other command.
func (s *script) runClient(cmd command) (said string, known bool, err error) {
	need := cmd.options["w"] + cmd.options["r"]
	switch cmd.name {
	case "put":
		return "", true, s.c.Put(cmd.args[0], cmd.args[1], cmd.args[2], need)
	case "get":
		said, err = s.c.Get(cmd.args[0], cmd.args[1], need)
		return said, true, err
	case "delete":
		return "", true, s.c.Delete(cmd.args[0], cmd.args[1], need)
	case "list":
		listed, err := s.c.List(cmd.args[0])
		for _, key := range slices.Sorted(maps.Keys(listed)) {
			said += key + " " + listed[key] + "\n"
		}
		return said, true, err
	case "load", "unload":
		said, err = s.load(cmd)
		return said, true, err
	case "clients":
		said, err = s.background(cmd)
		return said, true, err
	}
	return "", false, nil
}

// load executes the commands load and unload, which put or delete keys round-robin through the given nodes.
func (s *script) load(cmd command) (string, error) {
	anyWillDo := cmd.flag("any")
	if len(cmd.args) < 2 {
		return "", fmt.Errorf("%w: %s takes a number and nodes", errUsage, cmd.name)
	}
	n, err := strconv.Atoi(cmd.args[0])
	if err != nil {
		return "", fmt.Errorf("%w: %w", errUsage, err)
	}
	step := s.loadOne
	if cmd.name == "unload" {
		step = s.unloadOne
	}
	acked := 0
	for i := range n {
		if step(cmd.args[1:][i%(len(cmd.args)-1)], cmd.options["w"]) {
			acked++
		}
	}
	switch {
	case acked == 0:
		return "none acknowledged", nil
	case anyWillDo:
		return "", nil
	case acked == n:
		return "all acknowledged", nil
	}
	return "some acknowledged", nil
}

// loadOne puts a new key, and reports whether the write was acknowledged.
func (s *script) loadOne(name, need string) bool {
	s.loaded++
	key := fmt.Sprintf("key%d", s.loaded)
	value := fmt.Sprintf("value%d", s.loaded)
	s.c.ledger.note(key, value, Unknown)
	if s.c.Put(name, key, value, need) != nil {
		return false
	}
	s.c.ledger.note(key, value, Present)
	return true
}

// unloadOne deletes the first key that the ledger lists as present, and reports whether that succeeded.
func (s *script) unloadOne(name, need string) bool {
	present := s.c.ledger.Keys(Present)
	if len(present) == 0 {
		return false
	}
	key := present[0]
	_, value := s.c.ledger.Fate(key)
	s.c.ledger.note(key, value, Unknown)
	if s.c.Delete(name, key, need) != nil {
		return false
	}
	s.c.ledger.note(key, value, Absent)
	return true
}

// background starts the background clients, or stops them and returns the problems that they found.
func (s *script) background(cmd command) (string, error) {
	switch {
	case len(cmd.args) == 1 && cmd.args[0] == "start" && s.clients == nil:
		opts := LoadOptions{Every: 60 * time.Millisecond}
		if err := option(cmd, "retries", &opts.Retries, strconv.Atoi); err != nil {
			return "", err
		}
		s.steady = opts.Retries > 0
		s.clients = s.c.Load(opts)
		return "", nil
	case len(cmd.args) == 1 && cmd.args[0] == "stop" && s.clients != nil:
		report := s.clients.Stop()
		s.clients = nil
		s.t.Logf("clients: %d put, %d deleted, %d read, %d failed, outages %v",
			report.Put, report.Deleted, report.Read, report.Failed, report.Outage)
		said := ""
		for _, wrong := range report.Wrong {
			said += wrong.Error() + "\n"
		}
		if report.Put == 0 {
			said += "nothing was acknowledged\n"
		}
		if s.steady && report.Failed > 0 {
			said += fmt.Sprintf("%d failed: %v\n", report.Failed, report.Faults)
		}
		return said, nil
	}
	return "", fmt.Errorf("%w: clients start, then clients stop", errUsage)
}

// runFault executes the commands that inject or remove network, clock and store faults.
func (s *script) runFault(cmd command) (said string, known bool, err error) {
	kind := Stall
	switch cmd.name {
	case "partition":
		if cmd.flag("break") {
			kind = Break
		}
		var groups [][]string
		for group := range strings.SplitSeq(strings.Join(cmd.args, " "), "|") {
			groups = append(groups, strings.Fields(group))
		}
		s.c.Network().Partition(kind, groups...)
	case "cut":
		if cmd.flag("break") {
			kind = Break
		}
		if err = cmd.takes(2); err == nil {
			s.c.Network().Cut(cmd.args[0], cmd.args[1], kind)
		}
	case "heal":
		s.c.Heal()
	case "delay":
		err = s.delay(cmd)
	case "clock", "full", "room", "pass", "lose", "alter":
		err = s.machine(cmd)
	default:
		return "", false, nil
	}
	return "", true, err
}

func (s *script) delay(cmd command) error {
	var t Transit
	var err error
	if t.Delay, err = time.ParseDuration(cmd.args[0]); err != nil {
		return fmt.Errorf("%w: %w", errUsage, err)
	}
	parseFloat := func(text string) (float64, error) { return strconv.ParseFloat(text, 64) }
	if err := cmp.Or(option(cmd, "jitter", &t.Jitter, time.ParseDuration), option(cmd, "loss", &t.Loss, parseFloat)); err != nil {
		return err
	}
	s.c.Network().TransitAll(t)
	return nil
}

// machine executes the commands that affect one node's store or clock, and the command that lets time pass.
func (s *script) machine(cmd command) error {
	switch cmd.name {
	case "full":
		s.c.FailStore(cmd.args[0], kv.ErrFull)
		return nil
	case "room":
		s.c.FailStore(cmd.args[0], nil)
		return nil
	case "lose":
		s.c.Lose(cmd.args[0])
		return nil
	case "alter":
		s.c.Alter(cmd.args[0])
		return nil
	}
	d, err := time.ParseDuration(cmd.args[len(cmd.args)-1])
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errUsage, err)
	case cmd.name == "clock":
		s.c.Clock(cmd.args[0]).Jump(d)
	default:
		s.c.Pass(d)
	}
	return nil
}

// runLifecycle executes the commands that start, stop, pause, add and remove nodes.
func (s *script) runLifecycle(cmd command) (said string, known bool, err error) {
	do := map[string]func(name string){
		"kill": s.c.Kill, "stop": s.c.Stop, "pause": s.c.Pause, "resume": s.c.Resume,
		"start":   func(name string) { s.c.Start(name) },
		"restart": func(name string) { s.c.Restart(name) },
		"wipe":    func(name string) { s.c.Wipe(name) },
		"join":    func(name string) { s.c.Join(name) },
		"reset":   func(name string) { s.c.Reset(name) },
	}[cmd.name]
	ctx, cancel := context.WithTimeout(s.t.Context(), s.c.opts.Patience)
	defer cancel()
	force := cmd.flag("force")
	switch {
	case do == nil && cmd.name != "leave" && cmd.name != "forget":
		return "", false, nil
	case cmd.takes(1) != nil:
		return "", true, cmd.takes(1)
	case cmd.name == "leave":
		return "", true, s.c.Leave(ctx, cmd.args[0])
	case cmd.name == "forget":
		through, ok := cmd.options["through"]
		if !ok {
			through = s.anyBut(cmd.args[0])
		}
		return "", true, s.c.Forget(ctx, through, cmd.args[0], force)
	}
	do(cmd.args[0])
	return "", true, nil
}

// anyBut returns the first live node other than name, or name itself if there is none.
func (s *script) anyBut(name string) string {
	for _, other := range s.c.Live() {
		if other != name {
			return other
		}
	}
	return name
}

// runCheck executes the commands that inspect the cluster or wait for it to reach a state.
func (s *script) runCheck(cmd command) (said string, known bool, err error) {
	switch cmd.name {
	case "settle":
		s.c.AwaitSettled()
		return "", true, nil
	case "converge":
		return "", true, s.converge(cmd)
	case "end":
		return "", true, s.c.AwaitEnd(cmd.args[0])
	case "check":
		through := s.c.Live()
		if name, ok := cmd.options["through"]; ok {
			through = []string{name}
		}
		checks := map[string]func() error{
			"SET":     func() error { return s.c.checkFates(Present, through) },
			"GONE":    func() error { return s.c.checkGone(through) },
			"SAME":    s.c.CheckSame,
			"balance": func() error { return s.c.CheckBalanced(through[0]) },
		}
		check := checks[cmd.args[0]]
		if check == nil {
			return "", true, fmt.Errorf("%w: check SET, SAME, GONE or balance", errUsage)
		}
		if err := check(); err != nil {
			said = err.Error()
		}
		return said, true, nil
	case "tombstones":
		for _, name := range cmd.args {
			if st := s.c.Store(name).Stats(s.c.Clock(name).Now().UnixMilli()); st.Entries > st.Keys {
				said += name + " holds some\n"
			}
		}
		return said, true, nil
	case "status":
		said, err = s.status(cmd.args[0])
		return said, true, err
	}
	return "", false, nil
}

// converge waits until all replicas hold the same entries. It returns an error if that took longer than the
// command's "within" option allows.
func (s *script) converge(cmd command) error {
	begun := time.Now()
	s.c.Converge()
	within := time.Duration(math.MaxInt64)
	if err := option(cmd, "within", &within, time.ParseDuration); err != nil {
		return err
	}
	if took := time.Since(begun); took > within {
		return fmt.Errorf("it took %v", took)
	}
	return nil
}

func (s *script) status(name string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), s.c.opts.Timeout)
	defer cancel()
	st, err := s.c.Node(name).Status(ctx)
	if err != nil {
		return "", err
	}
	said := ""
	for _, m := range st.Members {
		said += m.Name + " " + m.Status + "\n"
	}
	if st.Change != nil {
		said += "a change waits for " + strings.Join(st.Change.WaitingFor, " ") + "\n"
	}
	return said, nil
}

// arity is the number of arguments of the commands that take a fixed number and no flags.
var arity = map[string]int{
	"put": 3, "get": 2, "delete": 2, "list": 1, "delay": 1, "clock": 2, "full": 1, "room": 1, "pass": 1,
	"lose": 1, "alter": 1, "end": 1, "check": 1, "status": 1,
}
