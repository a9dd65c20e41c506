package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// supportedGo is the release of Go whose source the edits fit.
const supportedGo = "go1.26"

// fallbackGo is the toolchain that is selected if the installed one is of another release.
const fallbackGo = supportedGo + ".8"

// The files that are added to Go's source.
var (
	//go:embed patch/runtime.go.txt
	runtimeAddition string
	//go:embed patch/maps.go.txt
	mapsAddition string
)

// An edit replaces text in a file below GOROOT/src. The text must occur exactly count times.
type edit struct {
	file     string
	count    int
	old, new string
}

// edits make the runtime deterministic inside a synctest bubble. Functions named sim are in the additions.
var edits = []edit{
	// A bubble seeds the generators. Garbage is collected only while it is idle, and pools keep their contents.
	{"runtime/synctest.go", 1, "\tgp.bubble = bubble\n", "\tsimBegin()\n\tdefer func() { sim.bubbles-- }()\n\tgp.bubble = bubble\n"},
	{"runtime/synctest.go", 1, "waitReasonSynctestRun, traceBlockSynctest, 0)\n", "waitReasonSynctestRun, traceBlockSynctest, 0)\n\t\tsimIdle(gp)\n"},
	{"runtime/mgc.go", 1, "if poolcleanup != nil {", "if false {"},

	// A run is a short process, which would spend a third of its time in page faults without huge pages. Its memory is limited.
	{"runtime/mem_linux.go", 1, "\tif debug.disablethp != 0 {\n", "\tsimMapped(n)\n\tsysHugePageOS(v, n)\n\tif debug.disablethp != 0 {\n"},

	// A goroutine runs until it blocks or yields, even through a system call. The seed decides which is next.
	{"runtime/proc.go", 1, "func retake(now int64) uint32 {\n", "func retake(now int64) uint32 {\n\tif sim.bubbles > 0 {\n\t\treturn 0\n\t}\n"},
	{"runtime/proc.go", 1, "if pp.schedtick%61 == 0 &&", "if sim.bubbles == 0 && pp.schedtick%61 == 0 &&"},
	{"runtime/proc.go", 1, "if randomizeScheduler && next && randn(2) == 0 {", "if next && !simRunsNext(gp) {"},
	{"runtime/select.go", 1, "cheaprandn(uint32(norder + 1))", "simOrder() % uint32(norder+1)"},
	{"runtime/time.go", 1, "t.rand = cheaprand()", "t.rand = simOrder()"},

	// The run queue never overflows. An overflow reorders the queue, and the runtime's own goroutines would decide when it happens.
	{"runtime/runtime2.go", 1, "[256]guintptr", "[simRunQueue]guintptr"},
	{"runtime/proc.go", 1, "*[256]guintptr", "*[simRunQueue]guintptr"},
	{"runtime/proc.go", 1, "\tvar batch [len(pp.runq)/2 + 1]*g\n", "\tsimRunQueueIsFull()\n\tvar batch []*g\n"},

	// The shape of the timer heap has no effect, and neither have the addresses by which select sorts its channels.
	{"runtime/time.go", 1, "\tif period < 0 {\n", "\tsimRemoveStopped(t)\n\tif period < 0 {\n"},
	{"runtime/time.go", 1, "maybeRunChan(c *hchan) {\n", "maybeRunChan(c *hchan) {\n\tsimRemoveStopped(t)\n"},
	{"runtime/select.go", 1, "\t\tif c.timer != nil {\n\t\t\tblockTimerChan(c)\n", "\t}\n\tfor _, i := range pollorder {\n\t\tif c := scases[i].c; c.timer != nil {\n\t\t\tblockTimerChan(c)\n"},

	// Time passes while a goroutine waits for a mutex, so a slow store may hold one. A mutex measures starvation on that clock.
	{"runtime/runtime2.go", 1, "\twaitReasonSynctestSelect:        true,\n", "\twaitReasonSynctestSelect: true,\n\twaitReasonSyncMutexLock: true,\n\twaitReasonSyncRWMutexRLock: true,\n\twaitReasonSyncRWMutexLock: true,\n"},
	{"runtime/sema.go", 1, "func internal_sync_nanotime() int64 {\n", "func internal_sync_nanotime() int64 {\n\tif b := getg().bubble; b != nil {\n\t\treturn b.now\n\t}\n"},

	// Random numbers come from the seed.
	{"math/rand/rand.go", 1, "runtime_rand runtime.rand", "runtime_rand runtime.simRand"},
	{"math/rand/v2/rand.go", 1, "runtime_rand runtime.rand", "runtime_rand runtime.simRand"},
	{"hash/maphash/maphash_runtime.go", 1, "runtime_rand runtime.rand", "runtime_rand runtime.simRand"},

	// The order of a map depends only on its keys, the seed and the bubble's clock.
	{"runtime/alg.go", 1, "uintptr(bootstrapRand())", "uintptr(simMix(uint64(i + 1)))"},
	{"runtime/alg.go", 1, "key[i] = bootstrapRand()", "key[i] = simMix(uint64(i + 1))"},
	{"runtime/alg.go", 2, "typehash(t, unsafe.Pointer(&a.data), h^c0)", "(simPointerHash(a.data) ^ h)"},
	{"runtime/rand.go", 1, "func maps_rand() uint64 {\n\treturn rand()", "func maps_rand() uint64 {\n\treturn simMapOffset()"},
	{"internal/sync/hashtriemap.go", 1, "uintptr(runtime_rand())", "0"},
	{"internal/runtime/maps/map.go", 5, "typ.Hasher(", "simHash(typ, "},
	{"internal/runtime/maps/table.go", 4, "typ.Hasher(", "simHash(typ, "},
	{"internal/runtime/maps/runtime.go", 3, "typ.Hasher(", "simHash(typ, "},
	{"internal/runtime/maps/runtime_fast32.go", 4, "typ.Hasher(", "simHash(typ, "},
	{"internal/runtime/maps/runtime_fast64.go", 4, "typ.Hasher(", "simHash(typ, "},
	{"internal/runtime/maps/runtime_faststr.go", 4, "typ.Hasher(", "simHash(typ, "},
}

// patchedSources returns the new contents of files, by their paths below GOROOT/src.
func (tc toolchain) patchedSources() (map[string]string, error) {
	if !tc.supported() {
		return nil, fmt.Errorf("the deterministic runtime needs %s, and this is %s; install that release, or adapt test/tool/sim/overlay.go", supportedGo, tc.Version)
	}
	sources := map[string]string{
		"runtime/sim.go":               runtimeAddition,
		"internal/runtime/maps/sim.go": mapsAddition,
	}
	for _, e := range edits {
		source, loaded := sources[e.file]
		if !loaded {
			original, err := os.ReadFile(filepath.Join(tc.Root, "src", e.file))
			if err != nil {
				return nil, err
			}
			source = string(original)
		}
		if found := strings.Count(source, e.old); found != e.count {
			return nil, fmt.Errorf("%s of %s contains %q %d times instead of %d; adapt test/tool/sim/overlay.go", e.file, tc.Version, e.old, found, e.count)
		}
		sources[e.file] = strings.ReplaceAll(source, e.old, e.new)
	}
	return sources, nil
}

// writeOverlay writes the patched files into dir, and returns the path to pass to go's -overlay flag.
// The installation of Go is not changed.
func (tc toolchain) writeOverlay(dir string) (string, error) {
	sources, err := tc.patchedSources()
	if err != nil {
		return "", err
	}
	replacements := map[string]string{}
	for file, source := range sources {
		patched := filepath.Join(dir, strings.ReplaceAll(file, "/", "_")+".txt")
		if err := os.WriteFile(patched, []byte(source), 0o644); err != nil {
			return "", err
		}
		replacements[filepath.Join(tc.Root, "src", file)] = patched
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o644)
}
