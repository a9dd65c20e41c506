package backup

import (
	"encoding/base64"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// chainOf writes backups with the given lines, the full one first, and returns the last.
func chainOf(t *testing.T, backups ...[]string) (b *Backup) {
	t.Helper()
	for i, lines := range backups {
		b = &Backup{Name: fmt.Sprint("b", i), Manifest: Manifest{Partitions: 1}, target: dir(t.TempDir()), after: b}
		var err error
		b.Files, err = writeFiles(t.Context(), b.target, b.Name, strings.NewReader(strings.Join(lines, "\n")+"\n"))
		must(t, err)
	}
	return b
}

func TestNoRecordStopsARestore(t *testing.T) {
	t.Parallel()
	const marker = "\xff\xfe\x9c\x17\xd3\x6b\xa5\x0e"
	line := func(key, rest string) string {
		return fmt.Sprintf(`{"key_b64":%q,%s}`, base64.StdEncoding.EncodeToString([]byte(key)), rest)
	}
	set := func(key, value string) string { return line(key, fmt.Sprintf(`"value":%q`, value)) }
	del := func(key string) string { return line(key, `"deleted":true`) }
	part := func(key string, n int, more bool) string {
		return line(key, fmt.Sprintf(`"type":"list","elements":["x"],"part":%d,"more":%t`, n, more))
	}
	type values = map[string]string
	a, z, az := set("a", "1"), set("z", "1"), values{"a": "1", "z": "1"}
	db := startNode(t)
	for name, c := range map[string]struct {
		chain   [][]string
		want    values
		invalid int64
		refused int64 // by the node
	}{
		"marked keys placed by two releases": {
			chain: [][]string{{set(marker+"\x01k", "old"), a, set(marker, "kept"), set(marker+"\x20", "old"), z}, {del(marker + "\x20"), set("b", "2"), set(marker+"\x01k", "new")}},
			want:  values{"a": "1", "b": "2", "z": "1", marker: "kept", marker + "\x01k": "new"},
		},
		"unsorted": {
			chain: [][]string{{a, set("b", "old"), set("c", "old"), z}, {set("y", "2"), set("b", "new"), del("c")}},
			want:  values{"a": "1", "b": "new", "y": "2", "z": "1"},
		},
		"unsorted parts":       {chain: [][]string{{z, part("l", 1, true), part("l", 2, false), a}}, want: values{"a": "1", "z": "1", "l": `["x","x"]`}},
		"repeated too early":   {chain: [][]string{{set("z", "misplaced"), a, z}}, want: az, invalid: 1},
		"repeated too late":    {chain: [][]string{{a, z, set("a", "misplaced")}}, want: az, invalid: 1},
		"not JSON":             {chain: [][]string{{a, "{", z}}, want: az, invalid: 1},
		"unknown database":     {chain: [][]string{{a, line("k", `"db":16,"value":""`), z}}, want: az, invalid: 1},
		"refused by the node":  {chain: [][]string{{a, set(strings.Repeat("k", 2000), ""), z}}, want: az, refused: 1},
		"no last part":         {chain: [][]string{{a, part("l", 1, true), z}}, want: az, invalid: 1},
		"no last part, at end": {chain: [][]string{{a, z, part("zz", 1, true)}}, want: az, invalid: 1},
		"no first part":        {chain: [][]string{{a, part("l", 2, false), z}}, want: az, invalid: 1},
		"no middle part":       {chain: [][]string{{a, part("l", 1, true), part("l", 3, false), z}}, want: az, invalid: 1},
		"parts of two keys":    {chain: [][]string{{a, part("l", 1, true), part("m", 2, false), z}}, want: az, invalid: 2},
	} {
		b, reported := chainOf(t, c.chain...), int64(0)
		totals, err := b.Restore(t.Context(), db, "", Missing, func(l client.BulkLine) {
			if l.Error != "" {
				reported++
			}
		})
		if failed := c.invalid + c.refused; err != nil || totals.Failed != failed || reported != failed || totals.Stored != int64(len(c.want)) {
			t.Errorf("%s: %+v, %d reported, %v; want %d failed", name, totals, reported, err, failed)
		}
		if has, err := b.Check(t.Context(), ""); err != nil || has != (Content{Records: int64(len(c.want)) + c.refused, Invalid: c.invalid}) {
			t.Errorf("%s: the check found %+v, %v", name, has, err)
		}
		got := values{}
		for k, err := range db.Keys(t.Context(), "") {
			must(t, err)
			key := k.RawKey()
			item, err := db.Get(t.Context(), key)
			must(t, err)
			got[key] = strings.TrimSpace(string(item.Value))
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: restored %q, want %q", name, got, c.want)
		}
		for key := range got {
			must(t, db.Delete(t.Context(), key))
		}
	}
}
