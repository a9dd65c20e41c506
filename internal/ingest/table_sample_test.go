package ingest_test

import "testing"

func TestDelimiterIsTheOnlyOneThatFits(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"a;1,5\nb;2", "--header=false", "1: a=1,5 / 2: b=2"},
		{"a|\"x,y\"\nb|\"z,w\"", "--header=false", "1: a=x,y / 2: b=z,w"},
		{"a,\"x;y\"\nb,z;w", "--header=false", "1: a=x;y / 2: b=z;w"},
		{"a|Leeds, UK\nb|Bern, BE, CH", "--header=false", "1: a=Leeds, UK / 2: b=Bern, BE, CH"},
		{"a,x\nb,y|z", "--header=false", "1: a=x / 2: b=y|z"},
		{"a\t{\"x\":1,\"y\":2}", "--header=false", `1: a={"x":1,"y":2}`},
		{"a\tLeeds, UK", "--header=false", "1: a=Leeds, UK"},
		{"sku,tags\nP1,a|b\nP2,c|d", "--header", "2: P1=a|b / 3: P2=c|d"},
		{"sep=;\na;1,5", "--header=false", "2: a=1,5"},
		{"Sales, March\nKey;Value\na;1,5", "", "3: a=1,5"},
		{"7,1\n\ufeffsep=;\nvalue;key\n2;b", "", "1: 7=1 / 4: b=2"},
		{"a,1\nb,2\nc;1,5\nd|\"x,y\"", "--header=false", "1: a=1 / 2: b=2 / 3! the row may have another delimiter... / 4! the row may have another delimiter..."},
	})
}

func TestTwoDelimitersThatFitAreADoubt(t *testing.T) {
	t.Parallel()
	const cause = "from line 1 fit several delimiters"
	checkDoubts(t, []doubtCase{
		{"a|Leeds, UK\nb|Bern, CH", "--header=false", cause, map[string]string{
			"--delimiter '|'": "1: a=Leeds, UK / 2: b=Bern, CH", "--delimiter ', '": "1: a|Leeds=UK / 2: b|Bern=CH",
		}},
		{"1,5;small\n2,5;large", "", cause, map[string]string{
			"--delimiter ';'": "1: 1,5=small / 2: 2,5=large", "--delimiter ','": "1: 1=5;small / 2: 2=5;large",
		}},
		{"Smith,J\t5", "--header=false", cause, map[string]string{"--delimiter 'tab'": "1: Smith,J=5"}},
		{"Towns, 2024\na|Leeds, UK\nb|Bern, CH", "--header=false", cause, nil},
		{"town|price, EUR\na|1,5", "--header", cause, map[string]string{"--delimiter '|'": "2: a=1,5"}},
	})
}
