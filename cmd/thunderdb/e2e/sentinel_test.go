package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	sentinelToken = "0123456789abcdef0123456789abcdef"
	clockTime     = "15:04:05.00"
)

// It is not parallel, because its clients give up on a reply after as little as 0.3 s.
func TestSentinelFailover(t *testing.T) {
	runSentinelFaults(t, "partition", "kill")
}

// runSentinelFaults applies each fault to the node that Sentinel names, under seven client libraries.
// It logs how long their writes paused.
func runSentinelFaults(t *testing.T, faults ...string) {
	need(t, "nft", "redis-cli", "ruby", "sidekiq", "php")
	if _, err := os.Stat("/usr/share/php/Predis"); err != nil {
		lack(t, "php-predis is not installed")
	}
	needPython(t, "celery")
	l := newLAN(t, 3)
	l.ip("-n", l.hub(), "addr", "add", "10.77.0.100/24", "dev", "br0")
	for _, n := range l.nodes {
		n.args = append(n.args, "--redis", n.ip+":6379", "--sentinel", n.ip+":26379", "--token", sentinelToken)
		n.args = append(n.args, "--sentinel-public") // Predis 1.1 sends no password to Sentinels
		n.start()
	}
	l.awaitSentinels()
	apps := startSentinelApps(l, faults)
	awaitProgress(t, apps, time.Now())
	for i, fault := range faults {
		named := l.awaitSentinels()
		began := time.Now()
		repair := l.inject(fault, named)
		await(t, time.Minute, func() error {
			others := slices.Delete(slices.Clone(l.nodes), named, named+1)
			if now, err := l.namedBy(others); err != nil || now == named {
				return fmt.Errorf("after %s of node %d, the others name node %d: %w", fault, named, now, err)
			}
			return nil
		})
		moved := time.Now()
		awaitProgress(t, apps, moved)
		report := fmt.Sprintf("%s from %s to %s: the name moved in %.1f s; the longest pause in s:",
			fault, began.Format(clockTime), time.Now().Format(clockTime), moved.Sub(began).Seconds())
		for _, app := range apps {
			report += fmt.Sprintf(" %s %.1f", app.name, app.longestPause(app.acks, began).Seconds())
			if app.ledger != "" {
				report += fmt.Sprintf(" (workers %.1f)", app.longestPause(app.ledger, began).Seconds())
			}
		}
		t.Log(report)
		if i < len(faults)-1 {
			repair()
			l.awaitSentinels()
			awaitProgress(t, apps, time.Now())
		}
	}
	for _, app := range apps {
		app.verify(l)
	}
}

// awaitSentinelsAgree waits until all the nodes name the same one of them as the master.
func awaitSentinelsAgree(t *testing.T, sentinels []*node) {
	t.Helper()
	await(t, time.Minute, func() error {
		named := map[string]bool{}
		for _, n := range sentinels {
			c := redis.NewSentinelClient(&redis.Options{Addr: n.ip + ":6379"})
			addr, err := c.GetMasterAddrByName(t.Context(), "app").Result()
			c.Close()
			if err != nil {
				return fmt.Errorf("%s: %w", n.name, err)
			}
			named[addr[0]] = true
			if len(named) > 1 || !slices.ContainsFunc(sentinels, func(n *node) bool { return n.ip == addr[0] }) {
				return fmt.Errorf("the Sentinels name %v", named)
			}
		}
		return nil
	})
}

// inject applies a fault to a node, and returns its repair.
func (l *lan) inject(fault string, i int) (repair func()) {
	n := l.nodes[i]
	switch fault {
	case "kill":
		n.kill()
		return n.start
	case "shutdown":
		if err := n.stop(); err != nil {
			l.t.Error(err)
		}
		return n.start
	case "pause":
		n.signal(sigStop)
		return func() { n.signal(sigCont) }
	case "unplug":
		l.cut(i)
		return func() { l.join(i) }
	}
	others := fmt.Sprintf("{ %s, %s }", l.nodes[(i+1)%3].ip, l.nodes[(i+2)%3].ip) // clients still reach it
	l.nft(i, "table inet cut { chain in { type filter hook input priority 0; ip saddr "+others+" drop; }; "+
		"chain out { type filter hook output priority 0; ip daddr "+others+" drop; }; }")
	return func() { l.nft(i, "delete table inet cut") }
}

// redisCLI runs a command from the clients' namespace.
func (l *lan) redisCLI(n *node, command ...string) string {
	line := []string{"netns", "exec", l.hub(), "timeout", "10", "redis-cli", "--no-auth-warning", "-a", sentinelToken, "-h", n.ip}
	out, _ := exec.Command("ip", append(line, command...)...).CombinedOutput() // callers check the output
	return string(out)
}

// namedBy returns the index of the node that all the given ones name.
func (l *lan) namedBy(nodes []*node) (int, error) {
	var answers []string
	for _, n := range nodes {
		answers = append(answers, l.redisCLI(n, "sentinel", "get-master-addr-by-name", "mymaster"))
	}
	named := slices.IndexFunc(l.nodes, func(n *node) bool { return answers[0] == n.ip+"\n6379\n" })
	answers = slices.Compact(answers)
	if named < 0 || len(answers) > 1 {
		return named, fmt.Errorf("Sentinels answer %q", answers)
	}
	return named, nil
}

// awaitSentinels waits until any node may fail, and returns the index of the named one.
func (l *lan) awaitSentinels() (named int) {
	await(l.t, 2*time.Minute, func() (err error) {
		for _, n := range l.nodes {
			if out, errs, code := n.try("status", "--token", sentinelToken); code != 0 || strings.Count(out, " alive ") != 3 || !strings.HasPrefix(out, "OK") {
				return fmt.Errorf("%s: %s%s", n.name, out, errs)
			}
			if got := l.redisCLI(n, "sentinel", "ckquorum", "mymaster"); !strings.HasPrefix(got, "OK 3 ") {
				return fmt.Errorf("%s: %s", n.name, got)
			}
		}
		named, err = l.namedBy(l.nodes)
		return err
	})
	return named
}

// sentinelApp is a client of the hosts in SENTINELS. Ten times a second it writes the name of a job, which
// nothing removes, and then appends the name and the time to the file ACKS. A job queue also submits the
// job to its workers, which append the same to LEDGER.
type sentinelApp struct {
	t            *testing.T
	name         string
	acks, ledger string
	list         []string // the command that returns the names
}

// appSpec describes a sentinelApp.
type appSpec struct {
	name, list string
	programs   [][]string // the producer, and any workers
}

// startSentinelApps starts the clients of sentinelSpecs.
func startSentinelApps(l *lan, faults []string) (apps []*sentinelApp) {
	hosts := []string{l.nodes[0].ip, l.nodes[1].ip, l.nodes[2].ip}
	for _, spec := range sentinelSpecs(l.t, faults) {
		apps = append(apps, spec.start(l.t, []string{"ip", "netns", "exec", l.hub()}, hosts))
	}
	return apps
}

func testExecutable(t *testing.T) string {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return self
}

// sentinelSpecs returns the Sentinel clients. Celery and asynq use the Redis ports as their Sentinels.
func sentinelSpecs(t *testing.T, faults []string) []appSpec {
	self := testExecutable(t)
	php := []string{"php"}
	if slices.Contains(faults, "pause") || slices.Contains(faults, "unplug") {
		php = append(php, "-d", "default_socket_timeout=1") // PHP waits a minute for a silent node
	}
	return []appSpec{
		{"redis-py", "keys py:*", [][]string{{debianPython, "redis_app.py"}}},
		{"go-redis", "keys go:*", [][]string{{self}}},
		{"rueidis", "keys rueidis:*", [][]string{{self}}},
		{"Predis", "keys php:*", [][]string{append(php, "predis_app.php")}},
		{"asynq", "lrange asynq:{held}:pending 0 -1", [][]string{{self}}},
		{"Sidekiq", "lrange queue:held 0 -1", [][]string{{"ruby", "sidekiq_app.rb"}, {"sidekiq", "-r", "./sidekiq_app.rb"}}},
		{"Celery", "lrange celery-held 0 -1", [][]string{
			{debianPython, "celery_app.py"},
			{debianPython, "-m", "celery", "-A", "celery_app", "worker", "-c", "1", "--without-mingle"},
		}},
	}
}

// start runs the programs until the test ends. inside begins their command lines.
func (spec appSpec) start(t *testing.T, inside, hosts []string) *sentinelApp {
	dir := t.TempDir()
	app := &sentinelApp{t: t, name: spec.name, acks: filepath.Join(dir, "acks"), list: strings.Fields(spec.list)}
	write(t, app.acks, "")
	isQueue := strings.HasPrefix(spec.list, "lrange") || len(spec.programs) > 1
	if isQueue {
		app.ledger = filepath.Join(dir, "ledger")
		write(t, app.ledger, "")
	}
	log := filepath.Join(dir, "log")
	t.Cleanup(func() {
		if text := read(t, log); t.Failed() {
			t.Logf("the end of %s's log:\n%s", app.name, text[max(0, len(text)-2500):])
		}
	})
	for _, program := range spec.programs {
		startProgram(t, slices.Concat(inside, program), "testdata/sentinel", log, nil,
			"SENTINELS="+strings.Join(hosts, " "), "TOKEN="+sentinelToken,
			"ACKS="+app.acks, "LEDGER="+app.ledger, sentinelClientVar+"="+app.name)
	}
	return app
}

var jobLine = regexp.MustCompile(`(job-\d+) (\d+)\n`)

// jobs returns when each job was appended to a file.
func (a *sentinelApp) jobs(file string) map[string]time.Time {
	times := map[string]time.Time{}
	for _, match := range jobLine.FindAllStringSubmatch(read(a.t, file), -1) {
		ms, _ := strconv.ParseInt(match[2], 10, 64)
		times[match[1]] = time.UnixMilli(ms)
	}
	return times
}

// awaitProgress waits until each application has had ten writes acknowledged after a time, and has run those jobs.
func awaitProgress(t *testing.T, apps []*sentinelApp, after time.Time) {
	t.Helper()
	for _, app := range apps {
		await(t, 90*time.Second, func() error {
			acks, done, count := app.jobs(app.acks), app.jobs(cmp.Or(app.ledger, app.acks)), 0
			for job := range done {
				if acks[job].After(after) {
					count++
				}
			}
			if count < 10 {
				return fmt.Errorf("%s has completed %d new jobs; in all, %d were acknowledged and %d completed", app.name, count, len(acks), len(done))
			}
			return nil
		})
	}
}

func (a *sentinelApp) longestPause(file string, since time.Time) (longest time.Duration) {
	for _, at := range slices.SortedFunc(maps.Values(a.jobs(file)), time.Time.Compare) {
		if at.After(since) {
			longest, since = max(longest, at.Sub(since)), at
		}
	}
	return longest
}

// verify checks that every acknowledged write is stored. It only counts the jobs that did not run, because
// a pop whose reply is lost with its node loses its job, as in Redis.
func (a *sentinelApp) verify(l *lan) {
	acks, stored := a.jobs(a.acks), map[string]bool{}
	alive := l.nodes[slices.IndexFunc(l.nodes, func(n *node) bool { return l.redisCLI(n, "ping") == "PONG\n" })]
	for _, job := range regexp.MustCompile(`job-\d+`).FindAllString(l.redisCLI(alive, a.list...), -1) {
		stored[job] = true
	}
	awaitProgress(a.t, []*sentinelApp{a}, time.Now())
	done, skipped := a.jobs(cmp.Or(a.ledger, a.acks)), []string{}
	for job := range acks {
		if !stored[job] {
			a.t.Errorf("%s: %s was acknowledged and is lost", a.name, job)
		}
		if done[job].IsZero() {
			skipped = append(skipped, acks[job].Format(clockTime))
		}
	}
	slices.Sort(skipped)
	a.t.Logf("%s: %d writes were acknowledged; the jobs from these times have not run: %s", a.name, len(acks), skipped)
}
