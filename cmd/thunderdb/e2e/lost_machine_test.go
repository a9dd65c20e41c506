package e2e

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// An application has recovered when it begins a run of steadyJobs jobs without a failure or a pause above steadyPause.
// Some successes prove nothing, because a client may send only every third write to the lost machine.
const (
	steadyJobs  = 15
	steadyPause = 2500 * time.Millisecond
)

// This test allows for a slow machine. TestFailoverRecipes holds the same clients to the manual's limit.
func TestOwnClientSurvivesALostMachine(t *testing.T) {
	t.Parallel()
	newFailoverSite(t).loseMachine(ownClientSpecs(t, binary), time.Minute)
}

func TestCLISendsNoWriteToAFrozenNode(t *testing.T) {
	t.Parallel()
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // The kernel accepts connections, and nothing reads them.
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	healthy := startCluster(t, 1)[0]
	if _, stderr, code := healthy.try("put", "k", "v", "--addr", frozen.Addr().String()+","+healthy.url("")); code != 0 {
		t.Errorf("put failed although the second node is healthy: %s", stderr)
	}
}

// Each client recovers from dropped packets within 10 s, with the settings of the manual.
func TestFailoverRecipes(t *testing.T) {
	need(t, "ruby", "sidekiq", "php", "node", "haproxy", "rq", "django-admin")
	needPython(t, "celery")
	for _, library := range []string{"/usr/share/php/Predis", "/usr/share/doc/php-redis", "/usr/share/nodejs/redis"} {
		if _, err := os.Stat(library); err != nil {
			lack(t, "%s is not installed", library)
		}
	}
	s := newFailoverSite(t)
	config := read(t, "../../../deploy/haproxy/haproxy.cfg")
	config = strings.Replace(config, "defaults\n", "defaults\nbalance first\n", 1) // All connections go to the victim.
	balancer := []string{"haproxy", "-f", s.localize(config)}
	startProgram(t, slices.Concat(s.inside, balancer), ".", filepath.Join(t.TempDir(), "log"), nil)
	rqWorker := `while :; do rq worker -w rq.SimpleWorker --url "redis://:$TOKEN@127.0.0.1"; done`
	s.loseMachine(slices.Concat(
		// A write that is in flight when its node vanishes waits for 10 s, so the CLI needs a deadline, as the Go programs have.
		ownClientSpecs(t, "timeout", "--foreground", "5", binary),
		sentinelSpecs(t, []string{"unplug"}),
		specsOf([]string{testExecutable(t)}, "go-redis cluster", "go-redis DNS", "rueidis cluster", "rueidis DNS", "redigo DNS"),
		specsOf([]string{debianPython, "recipes.py"}, "redis-py cluster", "redis-py DNS", "redis-py balancer", "django-redis DNS", "HTTP balancer"),
		specsOf([]string{"php", "recipes.php", s.localize("<?php\n" + connectExample(t, "php"))}, "phpredis", "phpredis cluster", "phpredis balancer", "Predis without retries"),
		specsOf([]string{"env", "NODE_PATH=/usr/share/nodejs", "node", "recipes.js", s.localize(connectExample(t, "js"))}, "node-redis"),
		specsOf([]string{"bash", "recipes.sh"}, "curl"),
		[]appSpec{{name: "RQ balancer", programs: [][]string{{debianPython, "recipes.py"}, {"bash", "-c", rqWorker}}}},
	), 10*time.Second)
}

// ownClientSpecs returns the applications that use the Go client, and one that runs the command cli for each write.
func ownClientSpecs(t *testing.T, cli ...string) []appSpec {
	return slices.Concat(
		specsOf([]string{testExecutable(t)}, "Go", "Go first program", "Go owner routing", "Go import", "Go watch"),
		specsOf(append([]string{"bash", "recipes.sh"}, cli...), "CLI"),
	)
}

// specsOf returns applications that share a program, which selects its client by sentinelClientVar.
func specsOf(program []string, names ...string) (specs []appSpec) {
	for _, name := range names {
		specs = append(specs, appSpec{name: name, programs: [][]string{program}})
	}
	return specs
}

// connectExample returns the first code block of a language in docs/use/connect.md.
func connectExample(t *testing.T, language string) string {
	_, code, _ := strings.Cut(read(t, "../../../docs/use/connect.md"), "```"+language+"\n")
	code, _, _ = strings.Cut(code, "```")
	return code
}

// failoverSite has three nodes, and a host for applications on which the name db resolves to all of them.
type failoverSite struct {
	t      *testing.T
	victim *host    // the node that Sentinel names
	ips    []string // of the nodes, with the victim's first
	inside []string // begins the command line of an application
}

func newFailoverSite(t *testing.T) *failoverSite {
	need(t, "redis-cli", "bash")
	network := newSite(t, 3)
	for _, h := range network.hosts {
		h.enter = append(h.enter, "THUNDERDB_TOKEN="+sentinelToken)
	}
	network.serve("--bootstrap-expect", "3", "--join", allSeeds, "--redis", "0.0.0.0:6379",
		"--sentinel", "0.0.0.0:26379", "--sentinel-public", "--redis-cluster-addr", "0.0.0.0:7000")
	const sentinel = "redis-cli --no-auth-warning -a " + sentinelToken + " sentinel "
	for _, h := range network.hosts {
		h.awaitText(sentinel+"ckquorum mymaster", "OK 3 ")
	}
	named := network.hosts[0].awaitText(sentinel+"get-master-addr-by-name mymaster", "\n6379\n")
	first := slices.IndexFunc(network.hosts, func(h *host) bool { return strings.HasPrefix(named, h.ip+"\n") })
	s := &failoverSite{t: t, victim: network.hosts[first]}
	var records []string
	for _, h := range slices.Concat(network.hosts[first:], network.hosts[:first]) {
		s.ips = append(s.ips, h.ip)
		records = append(records, h.ip+" db")
	}
	scripts, err := filepath.Abs("testdata/sentinel")
	if err != nil {
		t.Fatal(err)
	}
	apps := network.addHost()
	apps.setHosts(records...)
	s.inside = slices.Concat(apps.enter, []string{"env", "-C", scripts, "THUNDERDB_TOKEN=" + sentinelToken})
	return s
}

// localize writes an example to a file, with the site's addresses in place of the manual's, and returns its path.
func (s *failoverSite) localize(example string) string {
	file := filepath.Join(s.t.TempDir(), "example")
	write(s.t, file, strings.NewReplacer("10.0.0.1", s.ips[0], "10.0.0.2", s.ips[1], "10.0.0.3", s.ips[2]).Replace(example))
	return file
}

// loseMachine starts the applications, makes the victim vanish, and checks that they recover within a limit.
func (s *failoverSite) loseMachine(specs []appSpec, limit time.Duration) {
	var apps []*sentinelApp
	for _, spec := range specs {
		apps = append(apps, spec.start(s.t, s.inside, s.ips))
	}
	awaitProgress(s.t, apps, time.Now())

	// ARP still works, so clients get no "host unreachable", as with a machine behind a router.
	s.victim.sh("nft 'table ip off { chain in { type filter hook input priority 0; drop; }; chain out { type filter hook output priority 0; drop; }; }'")
	s.victim.node.kill()
	lost := time.Now()

	end := lost.Add(limit + time.Minute)
	for _, app := range apps {
		var took time.Duration
		err := launch.Await(s.t.Context(), statusInterval, max(time.Until(end), statusInterval), func() (err error) {
			took, err = app.recovery(lost)
			return err
		})
		switch {
		case err != nil:
			s.t.Errorf("%s has not recovered: %v", app.name, err)
		case took > limit:
			s.t.Errorf("%s recovered after %.1f s, want at most %v", app.name, took.Seconds(), limit)
		default:
			s.t.Logf("%s recovered after %.1f s", app.name, took.Seconds())
		}
	}
}

// recovery returns how long after a fault the application's first steady run began, or the longest pause in that
// run if that is more. The jobs of a queue count when a worker has run them.
func (a *sentinelApp) recovery(fault time.Time) (time.Duration, error) {
	done := a.jobs(cmp.Or(a.ledger, a.acks))
	var took time.Duration
	var previous time.Time // zero after a failed job
	run := 0
	completed := 0
	for n := 0; len(done) > 0; n++ {
		job := fmt.Sprint("job-", n)
		at := done[job]
		delete(done, job)
		if !at.After(fault) {
			previous = time.Time{}
			continue
		}
		if pause := at.Sub(previous); pause > steadyPause {
			run = 0
			took = at.Sub(fault)
		} else {
			took = max(took, pause)
		}
		previous = at
		completed++
		run++
		if run == steadyJobs {
			return took, nil
		}
	}
	return 0, fmt.Errorf("it has completed %d jobs in %v, but never %d in a row without a pause", completed, time.Since(fault).Round(time.Second), steadyJobs)
}
