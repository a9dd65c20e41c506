package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// The drill follows each procedure of the manual on a cluster that is deployed as in deploy/systemd. The cluster has every
// data type and a chain of backups, and its clients keep retrying. Afterwards:
//
//  1. The data is what the manual promises.
//  2. Status is true.
//  3. The next ordinary backup restores exactly the live data.

func TestDrill(t *testing.T) {
	t.Parallel()
	for _, p := range procedures() {
		if p.quick {
			t.Run(p.name, func(t *testing.T) { runDrill(t, p, 3) })
		}
	}
}

// drill is one run of a procedure.
type drill struct {
	t *testing.T
	// machines has n1 to n7. The manual uses n4 and n5 for new nodes, so a cluster of five starts with n6 and n7.
	machines []*machine
	members  []*machine
	backups  string
	service  serviceUser
	section  string // It is the part of the manual that is being followed.
	clients  *drillClients

	// history has the data after each call of change.
	history []dataset
	// promised holds the states of which each key must have one at the end.
	promised []dataset
}

func runDrill(t *testing.T, p procedure, size int) {
	t.Parallel()
	need(t, "bash")
	d := &drill{t: t, machines: newMachines(t, 7), backups: filepath.Join(t.TempDir(), "backups")}
	d.members = slices.Concat(d.machines[:3], d.machines[5:])[:size]
	d.addServiceUser()
	if p.prepare != nil {
		p.prepare(d)
	}
	d.start(d.members...)
	d.awaitOK()
	d.clients = startDrillClients(t, d.machines)
	d.change()
	d.follow("backup.md", "Backup and restore")
	d.change()
	if out := d.backUp(); !strings.Contains(out, "incremental") {
		t.Fatalf("the second backup is not incremental: %s", out)
	}

	p.run(d)

	d.awaitOK()
	d.clients.runFor(time.Second)
	d.clients.stop()
	live := readDataset(t, d.members[len(d.members)-1])
	d.clients.check(live)
	checkDataset(t, "the cluster", live.withoutClientKeys(), d.promised...)
	d.checkStatus(len(live), p.warning)
	d.checkNextBackup(live, p.incremental)
}

// node returns the machine with a number, counted from 1.
func (d *drill) node(number int) *machine { return d.machines[number-1] }

func (d *drill) start(machines ...*machine) {
	for _, m := range machines {
		m.start()
	}
}

func (d *drill) stop(machines ...*machine) {
	d.t.Helper()
	for _, m := range machines {
		if err := m.stop(); err != nil {
			d.t.Fatalf("%s: %v", m.name, err)
		}
	}
}

// destroy kills nodes and deletes their stores.
func (d *drill) destroy(machines ...*machine) {
	for _, m := range machines {
		m.kill()
	}
	for _, m := range machines {
		if err := os.RemoveAll(m.disk); err != nil {
			d.t.Fatal(err)
		}
	}
}

// change modifies all data, and promises the result.
func (d *drill) change() {
	writeGeneration(d.t, d.members[0], len(d.history))
	now := readDataset(d.t, d.members[0]).withoutClientKeys()
	d.history = append(d.history, now)
	d.promised = []dataset{now}
}

// open makes a section of the manual the current one.
func (d *drill) open(page, title string) {
	d.t.Helper()
	_, text, found := strings.Cut(read(d.t, "../../../docs/operate/"+page), "# "+title+"\n")
	if !found {
		d.t.Fatalf("%s has no section %q", page, title)
	}
	d.section, _, _ = strings.Cut(text, "\n#")
}

// follow runs the console examples of a section, each until it prints what the manual shows.
func (d *drill) follow(page, title string) {
	d.t.Helper()
	d.open(page, title)
	steps := tour(d.section)
	if len(steps) == 0 {
		d.t.Fatalf("%q has no console example", title)
	}
	for _, step := range steps {
		m := d.members[0]
		if step.on != "" {
			m = d.machines[slices.IndexFunc(d.machines, func(m *machine) bool { return m.name == step.on })]
		}
		awaitEvery(d.t, time.Second, 3*time.Minute, func() error {
			out, err := m.do(d.localized(step.command))
			if got := plain(out); err != nil || !step.want.MatchString(got) {
				return fmt.Errorf("%s: %s$ %s\n%s\n(%w) want:\n%v", title, step.on, step.command, got, err, step.want)
			}
			return nil
		})
	}
}

// typed runs a command that the current section must contain. placeholders has pairs of old and new text.
func (d *drill) typed(command string, placeholders ...string) string {
	d.t.Helper()
	if !strings.Contains(d.section, command) {
		d.t.Fatalf("the manual does not say %q in:\n%s", command, d.section)
	}
	return d.sh(strings.NewReplacer(placeholders...).Replace(command))
}

// sh runs a command that must succeed, in a shell that has loaded the settings of a member.
func (d *drill) sh(command string) string {
	d.t.Helper()
	out, err := d.members[0].do(d.localized(command))
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return out
}

// localized uses the drill's backup target, confirms a restore, and limits a wait.
func (d *drill) localized(command string) string {
	return strings.NewReplacer(
		"/mnt/backups", d.backups, "thunderdb restore", "thunderdb restore --yes",
		"status --wait --timeout 10m", "status --wait --timeout 3m", "status --wait", "status --wait --timeout 3m",
	).Replace(command)
}

// backUp stands for a scheduled backup. The service must be able to read all backups, including the operator's.
func (d *drill) backUp() string {
	d.t.Helper()
	out, err := d.asService("thunderdb backup /mnt/backups && thunderdb backups /mnt/backups --verify >/dev/null")
	if err != nil {
		d.t.Fatalf("back up as the service: %v\n%s", err, out)
	}
	return out
}

// awaitStatus waits until the output of status has all of the texts.
func (d *drill) awaitStatus(texts ...string) {
	d.t.Helper()
	awaitEvery(d.t, time.Second, 3*time.Minute, func() error {
		out, _ := d.members[0].do("thunderdb status")
		return mentions(out, texts...)
	})
}

// awaitCluster waits until every member reports a settled cluster of them all that passes a check.
func (d *drill) awaitCluster(check func(*client.Cluster) bool) {
	d.t.Helper()
	for _, m := range d.members {
		awaitEvery(d.t, statusInterval, 3*time.Minute, func() error {
			st, err := m.status()
			if err != nil {
				return err
			}
			if !st.Settled || len(st.Members) != len(d.members) || !check(st) {
				return fmt.Errorf("%s reports %+v", m.name, st)
			}
			return nil
		})
	}
}

func (d *drill) awaitOK() {
	d.t.Helper()
	d.awaitCluster(func(st *client.Cluster) bool { return st.State == client.StateOK })
}

// checkStatus requires three replicas of each key, and no warning but the expected kind. A busy machine can cause
// warnings about speed.
func (d *drill) checkStatus(keys int, warning string) {
	d.t.Helper()
	d.awaitCluster(func(st *client.Cluster) bool {
		replicas := 0
		for _, m := range st.Members {
			replicas += int(m.Keys)
		}
		kinds := map[string]bool{}
		for _, p := range st.Problems {
			kinds[p.Kind] = true
		}
		delete(kinds, "recently_slow")
		return st.State == client.StateOK && replicas == 3*keys && strings.Join(slices.Sorted(maps.Keys(kinds)), ",") == warning
	})
}

// checkNextBackup takes a backup, and restores it into a new node.
func (d *drill) checkNextBackup(live dataset, incremental bool) {
	d.t.Helper()
	d.sh("thunderdb export >/dev/null") // Another export must not make an abandoned chain look current.
	out := d.backUp()
	if incremental && !strings.Contains(out, "incremental") {
		d.t.Errorf("the backup is needlessly full: %s", out)
	}
	st, err := d.members[0].status()
	if err != nil {
		d.t.Fatal(err)
	}
	target := newMachines(d.t, 1)[0]
	target.set("JOIN", "")
	target.set("BOOTSTRAP_EXPECT", "")
	target.start()
	restore := "thunderdb status --wait && thunderdb restore /mnt/backups --cluster " + st.Name
	if out, err := target.do(d.localized(restore)); err != nil {
		d.t.Fatalf("%v\n%s", err, out)
	}
	checkDataset(d.t, "the restored backup", readDataset(d.t, target), live)
}

var quotedKey = regexp.MustCompile(`"[^" ]+"`)

// restoreLostKeys does what the manual says after a loss of data. Each key may then have any of its earlier states.
func (d *drill) restoreLostKeys() {
	d.t.Helper()
	d.awaitCluster(func(st *client.Cluster) bool { return st.State != client.StateDown })
	d.open("recover.md", "Unreadable keys")
	const search = "thunderdb export >/dev/null"
	for out, err := d.members[0].do(search); err != nil; out, err = d.members[0].do(search) {
		if !strings.Contains(out, "damaged and cannot be read") {
			d.t.Fatalf("the export fails without naming a key: %s", out)
		}
		keys := quotedKey.FindAllString(out, -1)
		d.awaitStatus("DEGRADED", keys[0], "Delete or overwrite")
		for _, key := range keys {
			d.typed("thunderdb delete KEY", "KEY", key)
		}
	}
	d.typed(search)
	d.typed("thunderdb restore /mnt/backups")
	d.promised = d.history
}
