package filekind

import (
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

func TestTableIsNotSilentlyReadAsText(t *testing.T) {
	t.Parallel()
	for want, inputs := range map[string][]string{
		"CSV": {
			`"Ada Lovelace","1815"`,
			"\ufeff\"Ada Lovelace\"; \"1815\"\r\n",
			"user:1,\"Lovelace, Ada\"\n",
			"id,name\n1,Ada Lovelace\n",
			"# people\nname|born\n\nAda Lovelace|1815\n",
			"sep=;\nAda Lovelace;1,5\n",
			"Ada Lovelace,1815\nPlato,-428\n",
			"key, value\nAda Lovelace, 1815\n",
			"1,\"one line\nand another\"\n2,b c\n",
			"All people\n\"Ada Lovelace\",1815\n\"Alan Kay\",1940\n",
			"user:1,Ada Lovelace\nuser:2,Alan Turing\n",
			"user:1, Ada\n",
			"u1,{\"name\":\"Ada L\"}\n",
			"Ada Lovelace,1815\n",
			"Ada Lovelace, London\nAlan Kay, Springfield\n",
			"2024-01-01 10:00;5\n",
			"All people\nname,born\nAda Lovelace,1815\n",
			"All people\nAda Lovelace,1815\nAlan Kay,1940\nAlan Turing,1912\n",
			"52.5,13.4 Berlin\n48.9,2.4 Paris\n",
		},
		TSV.Name: {
			"\"Ada Lovelace\"\t\"1815\"\n",
			"Key\tValue\na\t1\n",
			"email\tname\nada@example.org\tAda\n",
			"All people\nuser_id\tname\n1\tAda\n2\tBob\n(2 rows)\n",
			"1\tAda\t1815\n",
			"id\tname\n1\t\"Ada\nof\nLovelace Hall\"\n2\tBob\n",
			"id\tname\n1\tAda\nsee also\n2\tBob\n",
		},
		"text": {
			"user:1\t\"Ada\"\nuser:2\tBob\n",
			"a\t1\nb 2\nc\t3\n",
			"greeting hello, world\n",
			"tags a,b\nname Ada\n",
			"user:1 Lovelace,Ada\nuser:2 Kay,Alan\n",
			"a [1,2]\nb [3,4]\n",
			"a {\"x\":1,\"y\":2}\n",
			"a \"x\",\"y\"\n",
			"\"a\" 1\n",
			"a 1\nb,2\nc 3\n",
		},
	} {
		for _, input := range inputs {
			got := "text"
			if kind := Detect(ingest.NewLines(strings.NewReader(input), nil, 1<<20), ""); kind != nil {
				got = kind.Name
			}
			if got != want {
				t.Errorf("%q: got %s, want %s", input, got, want)
			}
		}
	}
}

func TestDetectionWaitsOnlyForWhatMayBeATable(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{"sensor 1,2\n": false, "sensor 1,\"2\n": false, "1\ta\n2\tb\n": false, "1,Ada Lovelace\n": true, "a\t1\n": true} {
		rest := strings.NewReader("2,Plato\n")
		Detect(ingest.NewLines(io.MultiReader(strings.NewReader(line), rest), nil, 1<<20), "")
		if waited := rest.Len() == 0; waited != want {
			t.Errorf("%q: waited for the next line: %t", line, waited)
		}
	}
}
