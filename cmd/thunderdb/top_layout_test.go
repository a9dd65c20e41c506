package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/rivo/uniseg"
	"pgregory.net/rapid"

	"github.com/thunderdb/thunderdb/client"
)

func TestTruncateCountsDisplayWidth(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":            "",
		"abcde":       "abcde",
		"abcdef":      "abcd…",
		"写真a":         "写真a",
		"a写真集":        "a写…",
		"🇩🇪🇫🇷🇮🇹":      "🇩🇪🇫🇷…",
		"abcde\u0301": "abcde\u0301",
	} {
		if got := truncate(text, 5); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestParagraphKeepsAllText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"one two three":    {"one two", "three"},
		"one four five":    {"one four", "five"},
		"a 0123456789 end": {"a", "01234567", "89 end"},
		"写真写真写真":           {"写真写真", "写真"},
		"a\nb\x1b":         {`a\nb\u00`, "1b"},
	} {
		if got := paragraph(text, 8); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestSmallWindowKeepsTheFirstItemOfEachList(t *testing.T) {
	t.Parallel()
	top := busyCluster()
	for i := range 8 {
		top.HotKeys = append(top.HotKeys, client.HotKey{KeyName: client.KeyName{Key: fmt.Sprint("key", i, strings.Repeat("x", 100))}})
		top.Findings = append(top.Findings, client.Finding{Text: "Another cause."})
	}
	want := `1. The executor n1 is saturated.
2. The key "counter" gets 80% of all operations.
3. Another cause.
4. Another cause.
5. Another cause.
6. Another cause.
7. Another cause.
… and 3 more; --once shows all
NODE  OPS/S    CPU   MEMORY   MEM WAIT  WRITE   CLIENTS  BLOCKED  EXECUTOR
n1    12,346   150%  120 MiB  2         1.2 ms  7        0        93% busy
n2    3        2%    64 MiB   0         250 ms  4        1        -
n3    no data  -     -        -         -       -        -        -
HOT KEY (2 of 10)  OPS/S  SHARE
"counter"          9,876  80%
db3 "a\xff"        120    1%
LARGE KEY (40% scanned)  TYPE    SIZE     ELEMENTS
"users"                  hash    300 MiB  1,500,000
"写真"                   string  1.0 MiB  -
SLOW COMMAND    KEY     CALLS         MAX    TIME SPENT        CLIENT
EVALSHA 0a1b2c  -       3 (1 active)  2.8 s  98% running       worker 10.0.0.7:…
LPUSH           "jobs"  1             45 ms  60% executor wa…  a client on n1
BLOCKED CLIENT              COMMAND  KEY     WAITING
worker 10.0.0.7:4711 on n2  BLPOP    "jobs"  1m15s`
	got := withoutColors(strings.Join(topLines(top, window{80, 23}), "\n"))
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestTopFitsAnyWindowAndPrintsNoControlCharacters(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{
			"a", " ", "long-word-without-spaces", "写", "🇩🇪", "e\u0301", "\n", "\r\n", "\t", "\x1b[2J", "\u009b", "\u202e", "\xff",
		})).Draw(t, "text"), "")
		key, caller := client.KeyName{Key: text}, client.Caller{Node: text, Client: text, ClientName: text}
		top := busyCluster()
		top.Findings[0].Text, top.Nodes[0].Name, top.HotKeys[0].KeyName = text, text, key
		top.LargeKeys[0] = client.LargeKey{KeyName: key, Type: text}
		top.SlowCommands[0] = client.SlowCommand{Command: text, Script: text, KeyName: key, Caller: caller}
		top.Blocked[0] = client.BlockedClient{Command: text, KeyName: key, Caller: caller}

		w := window{rapid.IntRange(1, 200).Draw(t, "columns"), rapid.IntRange(0, 60).Draw(t, "rows")}
		lines := topLines(top, w)
		if len(lines) > w.rows {
			t.Fatalf("%d lines", len(lines))
		}
		isControl := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
		for _, line := range lines {
			line = withoutColors(line)
			if uniseg.StringWidth(line) > w.columns || !utf8.ValidString(line) || strings.ContainsFunc(line, isControl) {
				t.Fatalf("line %q", line)
			}
		}
	})
}
