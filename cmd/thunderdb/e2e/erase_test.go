package e2e

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

const eraseGuide = "erase.md"

func TestEraseFromABackup(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d nodes", size), func(t *testing.T) {
			t.Parallel()
			e := newErasure(startForErasure(t, size))
			e.backUp()
			e.deleteSecrets()
			e.backUp()
			e.mustFind(e.secrets(), e.backups)
			live := readDataset(t, e.members[0])

			e.replaceStoresFromBackup()
			e.replaceBackups()
			older := e.backupNames()
			for _, name := range older[:len(older)-1] {
				e.typed("rm -r /mnt/backups/NAME", "NAME", name)
			}

			e.mustBeErased(e.values, e.names)
			checkDataset(t, "the cluster", readDataset(t, e.members[0]), live)
			e.checkNextBackup(live, true)
		})
	}
}

// This cluster has no backups, which would keep its tombstones for hours. The drill has backups, and busy clients.
func TestEraseNodeByNode(t *testing.T) {
	t.Parallel()
	e := newErasure(startForErasure(t, 3))
	e.deleteSecrets()
	live := readDataset(t, e.members[0])

	e.open(eraseGuide, "Replace the stores node by node")
	for _, key := range e.names {
		awaitEvery(t, time.Second, 5*time.Minute, func() error {
			if out := e.typed("thunderdb explain KEY", "KEY", key); strings.Count(out, " absent ") != 3 {
				return errors.New(out)
			}
			return nil
		})
	}
	e.replaceStoresNodeByNode()

	e.mustBeErased(e.values, e.names)
	checkDataset(t, "the cluster", readDataset(t, e.members[0]), live)
}

func TestErasureAcceptsOnlyAKeyNameInALoggedError(t *testing.T) {
	t.Parallel()
	const name = "THE-NAME-OF-A-KEY-THAT-MUST-BE-ERASED"
	const value = "a-secret-value-which-has-to-disappear"
	inError := func(text string) string { return `[WARN] failed: error="no answer for \"` + text + `\", 2 are needed"` }
	for _, c := range []struct {
		title, file, content string
		want                 []string
	}{
		{"a name in an error", "n1.log", inError(name), nil},
		{"a value in an error", "n1.log", inError(value), []string{"value"}},
		{"a name after an error", "n1.log", inError("other") + ` key="` + name + `"`, []string{"name"}},
		{"a name in a write-ahead log", "000001.log", inError(name), []string{"name"}},
	} {
		t.Run(c.title, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			if err := os.WriteFile(filepath.Join(root, c.file), []byte(c.content), 0o600); err != nil {
				t.Fatal(err)
			}
			m := &machine{node: &node{log: filepath.Join(root, "n1.log")}, disk: filepath.Join(root, "disk")}
			e := &erasure{drill: &drill{t: t, members: []*machine{m}}}
			found := e.remaining(map[string]string{"value": value}, map[string]string{"name": name})
			if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, c.want) {
				t.Errorf("the search finds %q, want %q", got, c.want)
			}
		})
	}
}

// eraseValues does not wait for tombstones, so the names of the keys remain.
func (d *drill) eraseValues() {
	e := newErasure(d)
	d.backUp()
	e.mustFind(e.values, d.backups)
	e.deleteSecrets()
	d.change()
	d.clients.runFor(writtenBackAge)
	e.replaceStoresNodeByNode()
	e.replaceBackups()
	e.mustBeErased(e.values, nil)
}

// startForErasure starts a cluster that has keys of every type, and no clients.
func startForErasure(t *testing.T, size int) *drill {
	need(t, "bash")
	machines := newMachines(t, size)
	d := &drill{t: t, machines: machines, members: machines, backups: filepath.Join(t.TempDir(), "backups")}
	if size == 1 {
		machines[0].set("JOIN", "")
		machines[0].set("BOOTSTRAP_EXPECT", "")
	}
	d.start(machines...)
	d.awaitOK()
	d.change()
	return d
}

// erasure follows docs/operate/erase.md for random data. Its maps have the data by description.
type erasure struct {
	*drill
	// values and names are the secrets: the values to erase, and the names of the keys to delete.
	values, names map[string]string
	// kept has data that stays. Finding it shows that the search can read the new files.
	kept map[string]string
	// deletions has the Redis commands that delete or overwrite the secrets.
	deletions [][]any
}

// newErasure writes secrets into both the tables and the write-ahead logs.
func newErasure(d *drill) *erasure {
	e := &erasure{drill: d, values: map[string]string{}, names: map[string]string{}, kept: map[string]string{}}
	e.writeSecrets("table")
	for _, m := range d.members {
		d.stop(m)
		m.start() // Opening writes the log into tables.
		d.awaitOK()
	}
	e.writeSecrets("log")
	return e
}

// secrets returns the values and the names.
func (e *erasure) secrets() map[string]string {
	all := maps.Clone(e.values)
	maps.Copy(all, e.names)
	return all
}

// writeSecrets writes data in each way that stores it differently.
func (e *erasure) writeSecrets(place string) {
	value := func(into map[string]string, what string) string {
		data := make([]byte, 48)
		_, _ = rand.Read(data)
		into[place+": "+what] = string(data)
		return string(data)
	}
	name := func(into map[string]string, what string) string {
		key := rand.Text() + rand.Text()
		into[place+": the name of "+what] = key
		return key
	}
	m := e.members[0]
	c := m.redis(0)
	defer c.Close()
	write := func(args ...any) { doRedis(e.t, c, args...) }
	later := func(args ...any) { e.deletions = append(e.deletions, args) }

	plainKey := name(e.names, "a plain key")
	e.put(plainKey, value(e.values, "a deleted value"))
	later("DEL", plainKey)

	keptKey := name(e.kept, "an overwritten key")
	e.put(keptKey, value(e.values, "an overwritten value"))
	later("SET", keptKey, value(e.kept, "a new value"))

	expiring := name(e.names, "an expired key")
	write("SET", expiring, value(e.values, "an expired value"))
	later("PEXPIRE", expiring, 1)

	first := name(e.names, "a transaction's first key")
	second := name(e.names, "a transaction's second key")
	write("EVAL", "redis.call('SET', KEYS[1], ARGV[1]); return redis.call('SET', KEYS[2], ARGV[2])", 2, first, second,
		value(e.values, "a transaction's first value"), value(e.values, "a transaction's second value"))
	// The journal also logs this reply.
	later("EVAL", "return {redis.call('GETDEL', KEYS[1]), redis.call('GETDEL', KEYS[2])}", 2, first, second)

	write("HSET", place+"/hash", "secret", value(e.values, "a field of a small hash"), "other", value(e.kept, "another field"))
	later("HDEL", place+"/hash", "secret")

	list := name(e.names, "a large list")
	push := []any{"RPUSH", list}
	add := []any{"SADD", place + "/set"}
	remove := []any{"SREM", place + "/set"}
	for i := range 300 {
		push = append(push, value(e.values, fmt.Sprint("element ", i, " of a large list")))
		member := value(e.values, fmt.Sprint("member ", i, " of a large set"))
		add = append(add, member, value(e.kept, fmt.Sprint("other member ", i)))
		remove = append(remove, member)
	}
	write(push...)
	write(add...)
	later("DEL", list)
	later(remove...)
}

func (e *erasure) put(key, value string) {
	e.t.Helper()
	m := e.members[0]
	transport := &http.Transport{TLSClientConfig: m.opts.TLS.Clone()}
	defer transport.CloseIdleConnections()
	r := sendBy(&http.Client{Transport: transport}, http.MethodPut, m.key(key), value, "Authorization", "Bearer "+m.opts.Token)
	if r.status/100 != 2 {
		e.t.Fatalf("PUT %s: %+v", key, r)
	}
}

// deleteSecrets also checks that deleting erases nothing.
func (e *erasure) deleteSecrets() {
	c := e.members[0].redis(0)
	defer c.Close()
	for _, command := range e.deletions {
		doRedis(e.t, c, command...)
	}
	e.mustFind(e.secrets(), e.stores()...)
}

func (e *erasure) replaceStoresNodeByNode() {
	e.open(eraseGuide, "Replace the stores node by node")
	for _, m := range e.members {
		e.typedOn(m, "thunderdb status --wait")
		e.typedOn(m, "systemctl stop thunderdb")
		e.typedOn(m, "find /var/lib/thunderdb -mindepth 1 -delete")
		e.typedOn(m, "systemctl start thunderdb")
		e.typedOn(m, "thunderdb status --wait")
	}
}

func (e *erasure) replaceStoresFromBackup() {
	e.open(eraseGuide, "Replace the stores from a backup")
	e.typed("thunderdb backup /mnt/backups --whole")
	e.typed("thunderdb backups /mnt/backups --verify")
	for _, m := range e.members {
		e.typedOn(m, "systemctl stop thunderdb")
		e.typedOn(m, "mv /var/lib/thunderdb /var/lib/thunderdb.old")
	}
	for _, m := range e.members {
		e.typedOn(m, "systemctl start --no-block thunderdb")
	}
	e.typed("thunderdb status --wait")
	e.typed("thunderdb restore /mnt/backups")
	for _, m := range e.members {
		e.typedOn(m, "rm -r /var/lib/thunderdb.old")
	}
}

func (e *erasure) replaceBackups() {
	e.open(eraseGuide, "Replace the backups")
	e.typed("thunderdb backup /mnt/backups --whole --keep 1s")
	e.typed("thunderdb backups /mnt/backups --verify")
}

// backupNames returns the backups that the CLI lists, oldest first.
func (e *erasure) backupNames() (names []string) {
	listed := e.typed("thunderdb backups /mnt/backups --verify")
	folders, err := os.ReadDir(e.backups)
	if err != nil {
		e.t.Fatal(err)
	}
	for _, folder := range folders {
		if strings.Contains(listed, folder.Name()) {
			names = append(names, folder.Name())
		}
	}
	return names
}

// typedOn runs a command of the current section on a machine.
func (e *erasure) typedOn(m *machine, command string) {
	e.t.Helper()
	if !strings.Contains(e.section, "`"+command+"`") {
		e.t.Fatalf("the manual does not say %q in:\n%s", command, e.section)
	}
	if command == "systemctl stop thunderdb" {
		e.stop(m)
		return
	}
	local := strings.NewReplacer("/var/lib/thunderdb", m.disk, " --no-block", "").Replace(e.localized(command))
	if out, err := m.do(local); err != nil {
		e.t.Fatalf("%s$ %s: %v\n%s", m.name, command, err, out)
	}
}

func (e *erasure) stores() (dirs []string) {
	for _, m := range e.members {
		dirs = append(dirs, m.disk)
	}
	return dirs
}

func (e *erasure) mustFind(wanted map[string]string, dirs ...string) {
	e.t.Helper()
	found := searchFiles(e.t, readDecompressed, wanted, dirs...)
	for what := range wanted {
		if found[what] == "" {
			e.t.Fatalf("the search of %q does not find %q", dirs, what)
		}
	}
}

func (e *erasure) mustBeErased(values, names map[string]string) {
	e.t.Helper()
	e.awaitOK()
	e.mustFind(e.kept, e.stores()...)
	found := e.remaining(values, names)
	descriptions := slices.Sorted(maps.Keys(found))
	for _, what := range descriptions[:min(10, len(descriptions))] {
		e.t.Errorf("%s still has %q, one of %d secrets that remain", found[what], what, len(found))
	}
}

// remaining searches all temporary directories of the test, which include the nodes' logs and the backups. As the
// manual says, a logged error may name a key. The executor logs one if it is the last node to stop after a transaction.
func (e *erasure) remaining(values, names map[string]string) map[string]string {
	e.t.Helper()
	root := filepath.Dir(e.members[0].disk)
	found := searchFiles(e.t, readDecompressed, values, root)
	maps.Copy(found, searchFiles(e.t, e.readWithoutLoggedErrors, names, root))
	return found
}

var loggedError = regexp.MustCompile(` error="(?:[^"\\\n]|\\.)*"`)

func (e *erasure) readWithoutLoggedErrors(path string) ([]byte, error) {
	data, err := readDecompressed(path)
	isNodeLog := slices.ContainsFunc(e.members, func(m *machine) bool { return m.log == path })
	if isNodeLog {
		data = loggedError.ReplaceAll(data, nil)
	}
	return data, err
}

// searchFiles returns a file for each of the wanted texts that it finds, raw or in base64. It looks for either half
// of a text, because the end of a block may split one.
func searchFiles(t *testing.T, readFile func(path string) ([]byte, error), wanted map[string]string, dirs ...string) map[string]string {
	t.Helper()
	const needleBytes = 24
	needles := map[string]string{}
	for what, text := range wanted {
		for _, half := range []string{text[:needleBytes], text[len(text)-needleBytes:]} {
			needles[half] = what
			needles[base64.StdEncoding.EncodeToString([]byte(half))[:needleBytes]] = what
		}
	}
	found := map[string]string{}
	visit := func(path string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && entry.Type().IsRegular() && entry.Name() != "thunderdb" { // The program is large.
			data, err = readFile(path)
		}
		data = bytes.TrimRight(data, "\x00") // A log is allocated in advance.
		for i := range len(data) - needleBytes + 1 {
			if what, isNeedle := needles[string(data[i:i+needleBytes])]; isNeedle {
				found[what] = path
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // A running node has deleted it.
			return nil
		}
		return err
	}
	for _, dir := range dirs {
		if err := filepath.WalkDir(dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// readDecompressed reads a file, and decompresses it if it belongs to a backup.
func readDecompressed(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil || filepath.Ext(path) != ".zst" {
		return data, err
	}
	decoder, err := zstd.NewReader(nil)
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	return decoder.DecodeAll(data, nil)
}
