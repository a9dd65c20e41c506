package main

import (
	"bytes"
	"maps"
	"strings"
	"testing"
)

func TestImportAsksInsteadOfGuessing(t *testing.T) {
	t.Parallel()
	const (
		words    = "Welsh,English\nci,dog\n"
		numbered = "--header=false --key-column 1 --value-column 2"
	)
	dog := map[string]string{"0 ci": "dog"}
	for name, test := range map[string]struct {
		file, content, flags string
		named                string // a part of the refusal, or "" if there is none
		answer               string // the flag that settles it
		want                 map[string]string
	}{
		"header of words": {"a.csv", words, "", `("Welsh", "English")`, "--header", dog},
		"data of words":   {"a.csv", words, "", "--header=false", "--header=false", map[string]string{"0 Welsh": "English", "0 ci": "dog"}},
		"tabs in text":    {"a.txt", "Welsh\tEnglish\nci\tdog\n", "", `("Welsh", "English")`, "--header", dog},
		"ids in text":     {"a.txt", "id\tname\n1\ta\n2\tb\n", "", "", "", map[string]string{"0 1": "a", "0 2": "b"}},
		"repeated key":    {"a.csv", "key,value\nci,hound\nci,dog\n", "", "--last-wins", "--last-wins", dog},
		"spaced rows":     {"a.csv", "n,cy,en\n1, ci, dog\n", "--key-column cy --value-column en", "--delimiter ', '", "--delimiter=, ", dog},
		"spaced TSV":      {"a.tsv", "key\tvalue\nci\t dog\n", "", "--delimiter 'tab '", "--delimiter=tab ", dog},
		"long rows":       {"a.csv", "ci,dog\nbuwch,cow,f\n", numbered, "", "", map[string]string{"0 ci": "dog", "0 buwch": "cow"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := serveNode(t, "a")
			node.awaitCluster(settledWith(1))
			args := append([]string{"import", writeDataFile(t, test.file, test.content), "--addr", node.addr}, strings.Fields(test.flags)...)
			var stderr bytes.Buffer
			code := run(t.Context(), args, nil, &bytes.Buffer{}, &stderr)
			if test.named != "" {
				if stored := storedRecords(t, node.addr); code == 0 || !strings.Contains(stderr.String(), test.named) || len(stored) > 0 {
					t.Fatalf("got exit code %d, %q and the keys %q, want a refusal with %s", code, &stderr, stored, test.named)
				}
				code = run(t.Context(), append(args, test.answer), nil, &bytes.Buffer{}, &stderr)
			}
			if got := storedRecords(t, node.addr); code != 0 || !maps.Equal(got, test.want) {
				t.Errorf("got exit code %d, %q and the keys %q, want %q", code, &stderr, got, test.want)
			}
		})
	}
}
