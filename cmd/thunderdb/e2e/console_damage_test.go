package e2e

import (
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
)

// While another member is down, damage cannot be repaired. The console and the metrics name the file meanwhile.
func TestConsoleNamesADamagedFile(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	s := &screen{t, newTab(t)}
	nodes := durable(t, 3)
	victim := nodes[1]
	victim.dir = filepath.Join(victim.dir, markup)
	victim.args = append(victim.args, "--store", "disk:"+victim.dir) // The last one counts.
	for _, n := range nodes {
		n.start()
	}
	awaitMembers(t, nodes, 3)
	awaitReplicationRecord(t, victim)
	nodes[2].kill()
	victim.kill()
	done, err := chaos.DamageFile(victim.dir, rand.New(rand.NewPCG(1, 0)), chaos.DamageKind{Fault: chaos.Cut, File: chaos.ManifestFile})
	if err != nil {
		t.Fatal(err)
	}
	victim.start()

	s.do(chromedp.EmulateViewport(360, 740), chromedp.Navigate(nodes[0].url("/")))
	s.see("#members tr:has(.damage) .name", victim.name)
	s.see("#members .damage", done.Path+" is damaged: all its keys")
	s.see("#why", done.Path)
	s.wait(`document.querySelector("#ring").textContent.includes("of keys unavailable")`)
	s.see("#members .scrub", "scrubbed")
	s.count("main img", 0)
	s.fits()
	if metrics := send(http.MethodGet, victim.url("/metrics"), "").body; !strings.Contains(metrics, "\nthunderdb_store_damaged_ratio 1\n") {
		t.Errorf("the metrics do not report the damage:\n%s", metrics)
	}
}
