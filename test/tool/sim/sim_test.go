package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/cover"
)

func TestAnUnknownReleaseOfGoIsRefused(t *testing.T) {
	t.Parallel()
	_, err := toolchain{Version: "go1.99.0", Root: t.TempDir()}.patchedSources()
	if err == nil || !strings.Contains(err.Error(), "needs "+supportedGo+", and this is go1.99.0") {
		t.Errorf("got %v, want an error that names both releases", err)
	}
}

func TestPatternMatchesOnlyItsTest(t *testing.T) {
	t.Parallel()
	parts := strings.Split(exactly("TestAdvice/full[n2_n3]"), "/")
	if len(parts) != 2 {
		t.Fatalf("the pattern has the parts %q, want two", parts)
	}
	for name, want := range map[string]bool{"full[n2_n3]": true, "brimfull[n2_n3]": false, "fulln": false} {
		if got := regexp.MustCompile(parts[1]).MatchString(name); got != want {
			t.Errorf("%q matches %q: %t, want %t", parts[1], name, got, want)
		}
	}
}

func TestPlanAddsSeedsOfTheSearchAndRepeatsSomeRuns(t *testing.T) {
	t.Parallel()
	found := []run{{test: "TestOther", seed: 50}, {test: formationSearchTest, seed: 70}}
	for name, c := range map[string]struct {
		options options
		want    []run
	}{
		"fixed seeds": {
			options{seeds: 1, search: 2, recheck: 3},
			[]run{{test: "TestOther", seed: 50}, {test: formationSearchTest, seed: 70}, {test: formationSearchTest, seed: 71, twice: true}, {test: formationSearchTest, seed: 72}},
		},
		"given seeds": {
			options{test: "Test", seed: "7", seeds: 2, search: 2, recheck: 9},
			[]run{{test: "TestOther", seed: 7}, {test: "TestOther", seed: 8}, {test: formationSearchTest, seed: 7}, {test: formationSearchTest, seed: 8}},
		},
	} {
		if got := plan(found, c.options); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPlanTriplesTheSeedsOfTheMainSearch(t *testing.T) {
	t.Parallel()
	if got := plan([]run{{test: searchTest}}, options{seeds: 1, search: 100, recheck: 9}); len(got) != 303 {
		t.Errorf("it has %d runs, want 303", len(got))
	}
}

func TestARunThatDiffersDoesNotReplay(t *testing.T) {
	t.Parallel()
	first := outcome{packets: "2, hash 01"}
	if err := compare(first, first); err != nil {
		t.Errorf("equal runs: %v", err)
	}
	for _, second := range []outcome{{packets: "2, hash 02"}, {packets: first.packets, err: errors.New("failed")}} {
		if compare(first, second) == nil {
			t.Errorf("%+v counts as a replay of %+v", second, first)
		}
	}
}

func TestARunDoesNotSeeTheCountersOfEarlierRuns(t *testing.T) {
	t.Parallel()
	shared := t.TempDir()
	for _, counters := range []string{"first", "second"} {
		err := collectCounters(shared, func(dir string) {
			if found := fileNames(t, dir); len(found) > 0 {
				t.Errorf("the %s run found %q in its directory", counters, found)
			}
			for _, name := range []string{counters, "metadata"} {
				if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, want := fileNames(t, shared), []string{"first", "metadata", "second"}; !slices.Equal(got, want) {
		t.Errorf("collected %q, want %q", got, want)
	}
}

func fileNames(t *testing.T, dir string) []string {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, file := range files {
		names = append(names, file.Name())
	}
	return names
}

func TestUnreachedStatementsAreListedAndCounted(t *testing.T) {
	t.Parallel()
	blocks, summary := unreached([]*cover.Profile{{
		FileName: modulePrefix + "node/internal/replica/floor.go",
		Blocks:   []cover.ProfileBlock{{StartLine: 1, EndLine: 4, NumStmt: 3, Count: 1}, {StartLine: 5, EndLine: 8, NumStmt: 2}},
	}})
	if want := "node/internal/replica/floor.go:5: 2 unreached, up to line 8\n"; blocks != want {
		t.Errorf("blocks = %q, want %q", blocks, want)
	}
	if want := "node/internal/replica: 2 of 5 statements were never reached\n"; summary != want {
		t.Errorf("summary = %q, want %q", summary, want)
	}
}

func TestRunsAreCountedByFactAndReason(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	r := &report{out: &out, planned: 4}
	for _, output := range []string{"excused: b\n", "counted: x\nexcused: a\n", "counted: x\ncounted: y\ninconclusive: c\ninconclusive: c\n", "excused: b\n"} {
		r.add(outcome{output: []byte(output)})
	}
	err := r.finish()
	want := `2 runs have reported their plans and faults
      2 x
      1 y
3 runs were skipped at a documented limit
      1 a
      2 b
1 runs were inconclusive
      1 c
`
	if err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("the report is %q, %v; want it to end with %q", &out, err, want)
	}
}
