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
		"spaces and tabs": {"a.txt", "ci dog\nt\tx\nu1\ta\nu2\tb\n", "", "--format text", "--format=text",
			map[string]string{"0 ci": "dog", "0 t": "x", "0 u1": "a", "0 u2": "b"}},
		"quotes in text": {"a.txt", "t\tx\nu1\t\"a\"\nu2\tb\n", "", "--format text", "--format=text",
			map[string]string{"0 t": "x", "0 u1": `"a"`, "0 u2": "b"}},
		"title in text":      {"a.txt", "Price list\nid\tn\n1\ta\n2\tb\n", "", "--format csv", "--format=csv", map[string]string{"0 1": "a", "0 2": "b"}},
		"title of two cells": {"a.csv", "Report,2024\nid,n\n1,a\n2,b\n", "", "--header-line 2", "--header-line=2", map[string]string{"0 1": "a", "0 2": "b"}},
		"aligned keys":       {"a.csv", "id,n\n  1,a\n 22,b\n", "", "--delimiter ', '", "--delimiter=, ", map[string]string{"0 1": "a", "0 22": "b"}},
		"aligned values": {"a.csv", "key,value\na,  5\nb, 50\nc,500\n", "", "--delimiter ', '", "--delimiter=, ",
			map[string]string{"0 a": "5", "0 b": "50", "0 c": "500"}},
		"repeated key": {"a.csv", "key,value\nci,hound\nci,dog\n", "", "--last-wins", "--last-wins", dog},
		"spaced rows":  {"a.csv", "n,cy,en\n1, ci, dog\n", "--key-column cy --value-column en", "--delimiter ', '", "--delimiter=, ", dog},
		"spaced TSV":   {"a.tsv", "key\tvalue\nci\t dog\n", "", "--delimiter 'tab '", "--delimiter=tab ", dog},
		"long rows":    {"a.csv", "ci,dog\nbuwch,cow,f\n", numbered, "", "", map[string]string{"0 ci": "dog", "0 buwch": "cow"}},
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
