package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// startStores starts a cluster with a node for each kind of store, and returns a client of each node.
func startStores(t *testing.T, kinds ...string) (nodes []*client.Client) {
	t.Helper()
	for _, s := range startStoreServers(t, kinds...) {
		nodes = append(nodes, remoteOf(t, s))
	}
	return nodes
}

func startStoreServers(t *testing.T, kinds ...string) (servers []*Server) {
	t.Helper()
	var first *Server
	for i, kind := range kinds {
		cfg := Config{Name: fmt.Sprint("n", i)}
		if kind == "disk" {
			cfg.Store = Store{URL: "disk:" + t.TempDir(), NoSync: true, DiskCache: 16 << 20}
		}
		if first != nil {
			cfg.Cluster = joining(first)
		}
		s := run(t, cfg)
		if first == nil {
			first = s
		}
		servers = append(servers, s)
	}
	awaitStores(t, first, kinds...)
	return servers
}

func mustBatch(t *testing.T, db *client.Client, keys []string, op func(key string) client.BatchOp) {
	t.Helper()
	var ops []client.BatchOp
	for _, key := range keys {
		ops = append(ops, op(key))
	}
	results, err := db.Batch(t.Context(), ops)
	if err != nil || slices.ContainsFunc(results, func(r client.BatchResult) bool { return r.Status >= 500 }) {
		t.Fatalf("the batch has failed: %v, %+v", err, results)
	}
}

func putEmpty(key string) client.BatchOp { return client.PutOp(key, []byte{}) }

// treeModel has the live keys of a cluster.
type treeModel struct {
	*rand.Rand
	servers []*Server
	nodes   []*client.Client // a client of each server
	live    map[string]bool
}

func newTreeModel(t *testing.T, seed int, kinds ...string) *treeModel {
	t.Helper()
	m := &treeModel{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), servers: startStoreServers(t, kinds...), live: map[string]bool{}}
	for _, s := range m.servers {
		m.nodes = append(m.nodes, remoteOf(t, s))
	}
	return m
}

func (m *treeModel) anyNode() *client.Client { return m.nodes[m.IntN(len(m.nodes))] }

// text uses few letters, so that keys are often prefixes of each other.
func (m *treeModel) text(longest int) string {
	letters := []string{"a", "b", "/", "/", ":", "\x00", "\xff", string(namespace.ID(1).Key(nil))}
	var text strings.Builder
	for range m.IntN(longest + 1) {
		text.WriteString(letters[m.IntN(len(letters))])
	}
	return text.String()
}

// mutate adds keys, deletes a run of them, and deletes the next run in a transaction.
func (m *treeModel) mutate(t *testing.T) {
	t.Helper()
	var added []string
	for len(added) < 200 {
		if key := m.text(5); key != "" {
			added = append(added, key)
			m.live[key] = true
		}
	}
	mustBatch(t, m.anyNode(), added, putEmpty)
	deleted := slices.Sorted(maps.Keys(m.live))[m.IntN(len(m.live)-60):][:60]
	mustBatch(t, m.anyNode(), deleted[:30], client.DeleteOp)
	var ops []client.TxnOp
	for _, key := range deleted[30:] {
		ops = append(ops, client.TxnDelete(key))
	}
	mustTxn(t, m.anyNode(), ops...)
	maps.DeleteFunc(m.live, func(key string, _ bool) bool { return slices.Contains(deleted, key) })
}

// separators returns one or several in any order. They may overlap, contain each other or be equal.
func (m *treeModel) separators() []string {
	sets := [][]string{
		{"/"}, {"/"}, {":"}, {"//"}, {"\xff"}, {"a/"},
		{"/", ":"}, {"/", "/"}, {"/", "//"}, {"a/", "/"}, {"a/", "/b"}, {"a/b", "/"}, {"///", "//", "/:"}, {"\xff", "\x00", ":"},
		{"/" + m.text(2), m.text(2) + ":", "a" + m.text(1)},
	}
	set := sets[m.IntN(len(sets))]
	m.Shuffle(len(set), func(i, j int) { set[i], set[j] = set[j], set[i] })
	return set
}

// firstFolder returns the shortest start of a name that ends with a separator.
func firstFolder(name string, separators []string) (folder string, found bool) {
	for end := range len(name) + 1 {
		if slices.ContainsFunc(separators, func(separator string) bool { return strings.HasSuffix(name[:end], separator) }) {
			return name[:end], true
		}
	}
	return "", false
}

func (m *treeModel) level(r client.KeyRange, separators []string) (keys, folders []string) {
	for _, key := range slices.Sorted(maps.Keys(m.live)) {
		rest, hasPrefix := strings.CutPrefix(key, r.Prefix)
		if !hasPrefix || key < r.Start || r.End != "" && key >= r.End {
			continue
		}
		if name, inFolder := firstFolder(rest, separators); inFolder {
			folders = append(folders, r.Prefix+name)
		} else {
			keys = append(keys, key)
		}
	}
	if r.Reverse {
		slices.Reverse(keys)
		slices.Reverse(folders)
	}
	return keys, slices.Compact(folders)
}

// page asks any node. The Go client takes only one separator.
func (m *treeModel) page(t *testing.T, r client.KeyRange, separators []string, cursor string, limit int) (*client.KeyPage, error) {
	if len(separators) == 1 {
		return m.anyNode().ChildPage(t.Context(), r, separators[0], cursor, limit)
	}
	query := url.Values{
		"prefix": {r.Prefix}, "start": {r.Start}, "end": {r.End}, "separator": separators, "cursor": {cursor}, "limit": {fmt.Sprint(limit)},
		"reverse": {fmt.Sprint(r.Reverse)},
	}
	addr := m.servers[m.IntN(len(m.servers))].HTTPAddr()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/v1/keys?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", req.URL, resp.Status)
	}
	page := new(client.KeyPage)
	return page, json.NewDecoder(resp.Body).Decode(page)
}

// list gets each page from another node.
func (m *treeModel) list(t *testing.T, r client.KeyRange, separators []string, limit int) (keys, folders []string) {
	t.Helper()
	for page := new(client.KeyPage); !page.Complete; {
		var err error
		if page, err = m.page(t, r, separators, page.Cursor, limit); err != nil {
			t.Fatal(err)
		}
		if size := len(page.Keys) + len(page.Folders); size > limit || size < limit && !page.Complete {
			t.Errorf("%#v by %q: a page has %d entries, want %d", r, separators, size, limit)
		}
		for _, k := range page.Keys {
			keys = append(keys, k.RawKey())
		}
		for _, f := range page.Folders {
			folders = append(folders, f.RawKey())
		}
	}
	return keys, folders
}

func TestFoldersMatchAModel(t *testing.T) {
	t.Parallel()
	for seed, kinds := range []string{"memory", "disk", "disk disk disk disk", "disk memory memory"} {
		t.Run(kinds, func(t *testing.T) {
			t.Parallel()
			m := newTreeModel(t, seed, strings.Fields(kinds)...)
			for round := range 240 {
				if round%60 == 0 {
					m.mutate(t)
				}
				r := client.KeyRange{Prefix: m.text(2)}
				if a, b := m.text(3), m.text(3); m.IntN(3) == 0 {
					r = client.KeyRange{Prefix: m.text(1), Start: min(a, b), End: max(a, b)}
				}
				r.Reverse = round%2 == 1
				separators := m.separators()
				limit := []int{1, 7, 30, 1000}[m.IntN(4)]
				wantKeys, wantFolders := m.level(r, separators)
				keys, folders := m.list(t, r, separators, max(limit, len(wantKeys)/10))
				if !slices.Equal(keys, wantKeys) || !slices.Equal(folders, wantFolders) {
					t.Fatalf("%#v by %q: got the keys %q and the folders %q, want %q and %q", r, separators, keys, folders, wantKeys, wantFolders)
				}
			}
		})
	}
}

func TestFirstPageIsFullAfterATransactionHasDeletedItsKeys(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"memory", "disk"} {
		db := startStores(t, kind)[0]
		mustBatch(t, db, numbered("todo/", 90), putEmpty)
		for round := range 30 {
			page, err := db.KeyPage(t.Context(), "todo/", "", 3)
			if round >= 15 {
				page, err = db.SortedKeyPage(t.Context(), client.KeyRange{Prefix: "todo/"}, "", 3)
			}
			if err != nil || len(page.Keys) != 3 {
				t.Fatalf("%s, round %d: got the page %+v, %v; want three keys", kind, round, page, err)
			}
			mustTxn(t, db, client.TxnDelete(page.Keys[0].Key), client.TxnDelete(page.Keys[1].Key), client.TxnDelete(page.Keys[2].Key))
		}
	}
}

func TestUnsortedFirstPagePassesManyTombstones(t *testing.T) {
	t.Parallel()
	db := startStores(t, "memory")[0]
	mustBatch(t, db, numbered("k", 1001), putEmpty)
	var first []string
	for k, err := range db.Keys(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		first = append(first, k.Key)
	}
	mustBatch(t, db, first[:1000], client.DeleteOp)
	if page, err := db.KeyPage(t.Context(), "", "", 1); err != nil || len(page.Keys) != 1 {
		t.Errorf("got the page %+v, %v; want the only live key", page, err)
	}
}

func TestUnsortedNamesOnDiskComeInPartitionOrder(t *testing.T) {
	t.Parallel()
	db := startStores(t, "disk")[0]
	mustBatch(t, db, numbered("k", 50), putEmpty)
	for _, cursor := range []string{"", namespace.FormatCursor(0, nil)} {
		var keys []string
		for page := (&client.KeyPage{Cursor: cursor}); !page.Complete; {
			var err error
			if page, err = db.KeyPage(t.Context(), "k", page.Cursor, 7); err != nil {
				t.Fatal(err)
			}
			for _, k := range page.Keys {
				keys = append(keys, k.Key)
			}
		}
		if len(keys) != 50 || slices.IsSorted(keys) {
			t.Errorf("from the cursor %q: got %q, want 50 unsorted keys", cursor, keys)
		}
	}
}
